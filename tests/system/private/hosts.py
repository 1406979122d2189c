"""Hosts with their own network, files and users. Nothing on them can reach or change the machine that runs the test."""
import ctypes
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from machines import CLONE_NEWNET, HUB, PATIENCE_S, Machine, ip, launch, run, until

ROOT, OWNER, STRANGER, SERVICE = 0, 20001, 20002, 10001
ACCOUNTS = {OWNER: ("owner", "/home/owner"), STRANGER: ("stranger", "/home/stranger"),
            SERVICE: ("mesh", "/var/lib/mesh")}
NAMES = ["one", "two", "db", "desk", "visitor"]  # each is NAME.example.com
# The folders that a host does not inherit from this machine.
EMPTY = ["etc/mesh", "etc/nginx/conf.d", "etc/postgresql", "home", "opt", "root", "run", "tmp", "usr/local",
         "usr/share/doc/mesh", "var/lib/mesh", "var/lib/postgresql", "var/log"]
ENVIRONMENT = {
    "PATH": "/usr/local/bin:/opt/tree/tests/project/checks/elixir:/usr/bin:/bin:/usr/sbin:/sbin:"
            "/opt/tree/build/tools/usr/sbin",  # scripts/test/nginx.sh
    "LANG": "C.UTF-8", "LD_LIBRARY_PATH": "/opt/build", "PYTHONDONTWRITEBYTECODE": "1",
    "CXXFLAGS": "-O0", "MAKEFLAGS": "PRECOMPILED=",  # for the sake of time
} | {name: os.environ[name] for name in ("MESH_WORKERS", "MESH_TEST_WORKERS", "ERL_FLAGS") if name in os.environ}
libc = ctypes.CDLL(None, use_errno=True)


@dataclass
class Shell:
    """A user's shell on a host."""

    uid: int = OWNER
    folder: str = ""  # the home by default
    variables: dict[str, str] = field(default_factory=dict)


@dataclass
class Job:
    """Commands that run in the background."""

    process: "subprocess.Popen[bytes]"
    log: Path

    def output(self) -> str:
        return self.log.read_text(errors="replace")

    def check(self) -> None:
        if self.process.poll():
            raise RuntimeError(f"{self.log.name} has exited with {self.process.returncode}")

    def expect(self, pattern: str, times: int = 1) -> None:
        def printed() -> bool:
            self.check()
            return len(re.findall(pattern, self.output())) >= times
        until(f"{self.log.name} has '{pattern}'", printed)

    def finish(self) -> None:
        self.process.wait(PATIENCE_S)
        self.check()

    def stop(self) -> None:
        os.killpg(self.process.pid, signal.SIGTERM)
        self.process.wait(PATIENCE_S)


class Host(Machine):
    """A machine on the bridge, with the files of root.sh. `root` shows them, and `written` has those that it wrote."""

    def __init__(self, name: str, folder: Path, tree: Path, build: Path) -> None:
        self.name, self.folder, self.written, self.jobs = name, folder / name, folder / name / "written", 0
        for empty in EMPTY:
            (self.written / empty).mkdir(parents=True)
            os.setxattr(self.written / empty, "trusted.overlay.opaque", b"y")
        super().__init__(NAMES.index(name), self.folder / "holder.log")
        ip(self.enter, "route add 224.0.0.0/4 dev eth0")  # for gossip
        holder = launch(self.folder / "holder.log", "unshare", "--mount", "--uts", "sleep", "infinity").pid
        until("the host exists", lambda: Path(f"/proc/{holder}/comm").read_text() == "sleep\n", 0.005)
        self.inside = [f"--mount=/proc/{holder}/ns/mnt", f"--uts=/proc/{holder}/ns/uts"]
        self.root = Path(f"/proc/{holder}/root")
        run(*self.enter, *self.inside, Path(__file__).resolve().parent / "root.sh", self.folder, tree, build)
        run(*self.enter, *self.inside, "hostname", name)
        self.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(
            f"10.77.0.{11 + index} {other}.example.com {other}\n" for index, other in enumerate(NAMES)))
        self.write("/etc/resolv.conf", f"nameserver {HUB}\n")
        self.add_accounts()

    def path(self, name: str) -> Path:
        return self.root / name.lstrip("/")

    def write(self, name: str, text: str, mode: int = 0o644, uid: int = ROOT) -> None:
        file = self.path(name)
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink(missing_ok=True)
        file.write_text(text)
        file.chmod(mode)
        os.chown(file, uid, uid)

    def add_accounts(self) -> None:
        """Homes have mode 755, which `useradd` gives them on Debian 12."""
        users = "".join(f"{name}:x:{uid}:{uid}::{home}:/bin/sh\n" for uid, (name, home) in ACCOUNTS.items())
        groups = "".join(f"{name}:x:{uid}:\n" for uid, (name, _) in ACCOUNTS.items())
        self.write("/etc/passwd", users + self.path("/etc/passwd").read_text())
        self.write("/etc/group", groups + self.path("/etc/group").read_text())
        for uid in OWNER, STRANGER:
            self.path(ACCOUNTS[uid][1]).mkdir()
            os.chown(self.path(ACCOUNTS[uid][1]), uid, uid)

    def command(self, shell: Shell, network: Machine) -> list[str]:
        """Returns the beginning of a command that has this host's files, and the network of any machine."""
        name, home = ACCOUNTS.get(shell.uid, ("root", "/root"))
        variables = ENVIRONMENT | {"HOME": home, "USER": name} | shell.variables
        return [*network.enter, *self.inside, f"--setuid={shell.uid}", f"--setgid={shell.uid}", "env", "-i",
                f"--chdir={shell.folder or home}", *(f"{key}={value}" for key, value in variables.items())]

    def attempt(self, shell: Shell, network: Machine, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([*self.command(shell, network), *words], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, errors="replace", timeout=PATIENCE_S)

    def start(self, script: str, shell: Shell | None = None) -> Job:
        """Starts commands. Their input stays open, as a terminal's does."""
        self.jobs += 1
        log = self.folder / f"{self.name}-{self.jobs}.log"
        with log.open("ab") as out:
            words = [*self.command(shell or Shell(), self), "sh", "-ec", script]
            process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=out, stderr=out, start_new_session=True)
        return Job(process, log)

    def run(self, script: str, shell: Shell | None = None) -> str:
        job = self.start(script, shell)
        job.finish()
        return job.output()

    def administer(self, script: str, folder: str = "") -> Job:
        """Runs commands in which the owner uses sudo."""
        job = self.start(f"whoami() {{ echo owner; }}\n{script}", Shell(ROOT, folder))
        job.finish()
        return job

    def copy(self, name: str, to: "Host") -> None:
        run("cp", "-a", self.path(name), to.path(name).parent)


@contextmanager
def acting_as(uid: int, network: Machine) -> Iterator[None]:
    """Within the block, this thread opens files as that user, and its sockets are that user's on that machine."""
    def enter(descriptor: int) -> None:
        if libc.setns(descriptor, CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "cannot enter a network namespace")

    with open("/proc/thread-self/ns/net") as before, open(network.namespace) as wanted:
        enter(wanted.fileno())
        libc.setfsgid(uid)
        libc.setfsuid(uid)
        try:
            yield
        finally:
            libc.setfsuid(ROOT)
            libc.setfsgid(ROOT)
            enter(before.fileno())
