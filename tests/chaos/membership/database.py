"""The PostgreSQL server of a case. It listens on the hub, and ends with the case's namespaces."""
import subprocess
from pathlib import Path

from machines import HUB, launch, run, until
from surroundings import Unavailable

NOBODY = 65534
PORT = 5432
URL = f"postgresql://postgres@{HUB}:{PORT}/postgres?sslmode=disable"
AS_NOBODY = [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]  # the server refuses to run as root
SETTINGS = [f"listen_addresses={HUB}", "unix_socket_directories=", "dynamic_shared_memory_type=mmap",
            "shared_buffers=16MB", "fsync=off"]


def find_programs() -> Path | None:
    """Returns the folder of the newest server that Debian has installed."""
    servers = sorted(Path("/usr/lib/postgresql").glob("*/bin/postgres"), key=lambda path: int(path.parts[-3]))
    return servers[-1].parent if servers else None


def make_template(folder: Path) -> None:
    """Makes the data that each case copies, which is much quicker. Does nothing if PostgreSQL is not installed."""
    programs = find_programs()
    if programs is not None:
        run("install", "-d", "-o", NOBODY, folder)
        run("env", "-C", folder, "setpriv", *AS_NOBODY, programs / "initdb", "--no-sync", "--no-locale",
            "--encoding=UTF8", "--wal-segsize=1", "--username=postgres", "--auth=trust", "data")
        (folder / "data/pg_hba.conf").write_text("host all all samenet trust\n")


def start_server(template: Path, folder: Path, log: Path) -> None:
    """The caller must have its own mount and IPC namespaces."""
    programs = find_programs()
    if programs is None:
        raise Unavailable("PostgreSQL is not installed")
    folder.mkdir()
    run("mount", "-t", "tmpfs", "database", folder)
    run("cp", "-a", template / "data", folder)
    launch(log, *AS_NOBODY, "env", "-C", folder, programs / "postgres", "-D", "data",
           *(f"--{setting}" for setting in SETTINGS))
    probe = [str(programs / "pg_isready"), "-q", "-d", URL]
    until("PostgreSQL accepts connections", lambda: subprocess.call(probe) == 0, 0.1)
