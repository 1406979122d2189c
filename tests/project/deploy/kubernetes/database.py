"""A PostgreSQL server for one scenario, which may stop it. It ends with the cluster at the latest."""
import itertools
import shutil
import subprocess
from pathlib import Path

PORTS = itertools.count(5432)
PG_CTL = max(Path("/usr/lib/postgresql").glob("*/bin/pg_ctl"))


class Database:
    def __init__(self, log: Path) -> None:
        port = next(PORTS)
        self.url = f"postgresql://mesh@10.99.0.1:{port}/postgres"
        self.log = log
        self.folder = Path(f"/var/lib/postgresql-{port}")
        self.folder.mkdir()
        shutil.chown(self.folder, "postgres")
        self.control("init", "--options=--no-sync --auth=trust --username=mesh --encoding=UTF8")
        # A node requires TLS of a server on another machine. The server finds these files by their names.
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/CN=database", "-keyout", "server.key", "-out", "server.crt"],
                       user="postgres", cwd=self.folder, capture_output=True, check=True)
        (self.folder / "pg_hba.conf").write_text("hostssl all all 10.99.0.0/16 trust\n")
        (self.folder / "postgresql.auto.conf").write_text(
            f"listen_addresses = '10.99.0.1'\nport = {port}\nunix_socket_directories = ''\nshared_buffers = 16MB\n"
            "ssl = on\n")
        self.control("start")

    def control(self, *arguments: str) -> None:
        with self.log.open("a") as log:
            subprocess.run([str(PG_CTL), "--silent", "--timeout=300", f"--pgdata={self.folder}", *arguments],
                           user="postgres", cwd="/", stdout=log, stderr=log, check=True)

    def remove(self) -> None:
        if (self.folder / "postmaster.pid").exists():
            self.control("stop", "--mode=immediate")
        shutil.rmtree(self.folder)
