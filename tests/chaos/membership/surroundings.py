"""What a node depends on besides the network: a relay, the reader of its log, its files and its share of the CPU."""
import contextlib
import ctypes
import fcntl
import os
import secrets
import socket
import threading
import time
from collections.abc import Iterator
from pathlib import Path

from machines import CLONE_NEWNET, Machine, until

LIBC = ctypes.CDLL(None, use_errno=True)
MS_BIND, MNT_DETACH = 4096, 2


class Unavailable(Exception):
    """This system cannot stage the case, which is skipped."""


def check(result: int, what: str) -> None:
    if result != 0:
        raise Unavailable(f"cannot {what}: {os.strerror(ctypes.get_errno())}")


def cover(target: str, source: Path, text: str) -> None:
    """Replaces a file of the system. The caller must have its own mount namespace."""
    source.write_text(text)
    check(LIBC.mount(bytes(source), target.encode(), None, MS_BIND, None), f"cover {target}")


class Relay:
    """A sidecar: it accepts connections on the machine's address, and passes them on to the same port of loopback."""

    def __init__(self, machine: Machine, address: str, loopback: str, port: int) -> None:
        self.machine, self.outer, self.inner = machine, (address, port), (loopback, port)
        self.sockets: list[socket.socket] = []
        self.start()

    def start(self) -> None:
        self.sockets = []
        threading.Thread(target=self.accept, args=(self.sockets,), daemon=True).start()
        until("the relay listens", lambda: self.sockets, 0.005)

    def stop(self) -> None:
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def accept(self, sockets: list[socket.socket]) -> None:
        with open(self.machine.namespace) as namespace:
            check(LIBC.setns(namespace.fileno(), CLONE_NEWNET), "enter a machine")  # for this thread only
        family = socket.AF_INET6 if ":" in self.outer[0] else socket.AF_INET
        with socket.create_server(self.outer, family=family) as server, contextlib.suppress(OSError):
            sockets.append(server)
            while True:
                outer, inner = server.accept()[0], socket.socket(family)
                sockets += outer, inner
                inner.connect_ex(self.inner)  # after a failure, the copies end at once
                for ends in (outer, inner), (inner, outer):
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    @staticmethod
    def copy(source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class LogReader:
    """Copies a pipe to a file, like the log driver of a container."""

    def __init__(self, log: Path) -> None:
        reader, self.writer = os.pipe()
        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 4096)
        self.is_reading = threading.Event()
        self.is_reading.set()
        threading.Thread(target=self.copy, args=(reader, log), daemon=True).start()

    def copy(self, reader: int, log: Path) -> None:
        with log.open("ab", buffering=0) as out:
            while data := os.read(reader, 4096):
                self.is_reading.wait()
                out.write(data.replace(b"\0", b""))

    @contextlib.contextmanager
    def stopped(self) -> Iterator[None]:
        """The pipe is full from the beginning."""
        self.is_reading.clear()
        os.write(self.writer, bytes(4096))  # ends the read that is under way
        os.write(self.writer, bytes(4096))
        try:
            yield
        finally:
            self.is_reading.set()
            time.sleep(0.5)  # for the lines that have waited


@contextlib.contextmanager
def hung(folder: Path) -> Iterator[None]:
    """Covers a folder with a FUSE mount that never answers, like a network file system whose server is away."""
    try:
        device = os.open("/dev/fuse", os.O_RDWR)
    except OSError as error:
        raise Unavailable(str(error)) from error
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    check(LIBC.mount(b"hung", bytes(folder), b"fuse", 0, options.encode()), "mount a FUSE file system")
    try:
        yield
    finally:
        LIBC.umount2(bytes(folder), MNT_DETACH)
        os.close(device)


@contextlib.contextmanager
def cpu_limited(pid: int, percent: int) -> Iterator[None]:
    """Moves a process to a new control group below its own, with a quota in percent of a core."""
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    version_1 = [path for controllers, path in groups.items() if "cpu" in controllers.split(",")]
    parent = Path(f"/sys/fs/cgroup/cpu{version_1[0]}" if version_1 else f"/sys/fs/cgroup{groups.get('', '')}")
    group = parent / f"mesh-membership-{secrets.token_hex(4)}"
    with contextlib.ExitStack() as undo:
        try:
            group.mkdir()
            undo.callback(group.rmdir)
            with open(group / ("cpu.cfs_quota_us" if version_1 else "cpu.max"), "r+") as quota:
                quota.write(str(percent * 1000))  # of each 100 ms
            (group / "cgroup.procs").write_text(str(pid))
        except OSError as error:
            raise Unavailable(f"cannot limit the CPU: {error}") from error
        try:
            yield
        finally:
            for member in (group / "cgroup.procs").read_text().split():
                (parent / "cgroup.procs").write_text(member)
