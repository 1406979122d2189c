"""The network and the nodes of the chaos scenarios `fetches`, `membership`, `restarts` and `servers`.

This program enters a network namespace of its own, with a bridge. Each node has another one. The namespaces are
anonymous and have no route to the outside, and the kernel kills all children when this program exits.
"""
import ctypes
import http.client
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path
from typing import Any, Callable

HUB = "10.77.0.1"
COOKIE = "the-cookie-of-the-test-machines"
PATIENCE_S = 120
CLONE_NEWNET = 0x40000000


def until(what: str, holds: Callable[[], object], every_s: float = 0.05, patience_s: int = PATIENCE_S) -> None:
    deadline = time.monotonic() + patience_s
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {patience_s} s until {what}")
        time.sleep(every_s)


def run(*words: object, stdin: bytes | None = None) -> bytes:
    done = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, timeout=PATIENCE_S)
    if done.returncode != 0:
        raise RuntimeError(f"{done.args} has failed: {(done.stdout[-2000:] + done.stderr).decode()}")
    return done.stdout


def ip(enter: list[str], *commands: str) -> None:
    run(*enter, "ip", "-batch", "-", stdin="\n".join([*commands, ""]).encode())


def launch(log: Path, *words: object) -> "subprocess.Popen[bytes]":
    """Starts a program. `words` may begin with options of setpriv. Main thread only: the child ends with its thread."""
    with log.open("ab") as out:
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, words)], stdout=out, stderr=out)


def enter_private_network() -> None:
    """Call it before the program has threads."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace, which needs root")
    # By default, a bridge's hardware address changes with its ports.
    ip([], "link set lo up", "link add switch address 02:00:00:00:01:00 up type bridge mcast_snooping 0",
       f"addr add {HUB}/24 dev switch")


def request(host: str, port: int, token: str, path: str, message: object, timeout_ms: int,
            key: str = "") -> tuple[int, str]:
    """Posts a message, or gets the path if it is None. Returns the status and the body, or 0 and the reason."""
    connection = http.client.HTTPConnection(host, port, timeout=timeout_ms / 1000 + 0.5)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json",
               "Mesh-Timeout-Ms": str(timeout_ms)} | ({"Idempotency-Key": key} if key else {})
    try:
        method, body = ("GET", None) if message is None else ("POST", json.dumps(message).encode())
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, repr(error)
    finally:
        connection.close()


class Machine:
    """A network namespace on the bridge. `enter` is the beginning of a command that runs in it."""

    def __init__(self, index: int, log: Path) -> None:
        self.index = index
        self.host = f"10.77.0.{11 + index}"
        self.port = f"port{index}"  # of the bridge
        self.holder = launch(log, "unshare", "--net", "sleep", "infinity").pid
        self.namespace = f"/proc/{self.holder}/ns/net"
        until("a namespace exists", lambda: os.readlink(self.namespace) != os.readlink("/proc/self/ns/net"), 0.005)
        self.enter = ["nsenter", f"--net={self.namespace}"]
        self.plug()
        run(*self.enter, "nft", "add table inet chaos; add chain inet chaos in { type filter hook input priority 0; }")

    def plug(self) -> None:
        """Creates the interface, always with the same hardware address."""
        peer = f"name eth0 address 02:00:00:00:00:{self.index:02x} netns {self.holder}"
        ip([], f"link add {self.port} type veth peer {peer}", f"link set {self.port} master switch up")
        ip(self.enter, "link set lo up", f"addr add {self.host}/24 dev eth0", "link set eth0 up")

    def unplug(self) -> None:
        """Deletes the interface, with its addresses, routes and multicast groups."""
        ip([], f"link delete {self.port}")

    def filter(self, rules: list[str]) -> None:
        """Replaces the rules of nft for incoming packets."""
        added = [f"add rule inet chaos in {rule}" for rule in rules]
        run(*self.enter, "nft", ";".join(["flush chain inet chaos in", *added]))

    def limit_rate(self, rate: str) -> None:
        """Limits what the machine sends, and what it receives."""
        bucket = f"root tbf rate {rate} burst 128k latency 50ms"
        run(*self.enter, "tc", *f"qdisc add dev eth0 {bucket}".split())
        run("tc", *f"qdisc add dev {self.port} {bucket}".split())


class Node(Machine):
    """A machine and its `mesh run`."""

    def __init__(self, index: int, mesh: str, folder: Path, flags: list[str], token: str) -> None:
        self.log, self.module = folder / f"n{index}.log", folder / f"n{index}.so"
        super().__init__(index, self.log)
        self.name = f"n{index}@{self.host}"
        self.mesh, self.flags, self.token = mesh, flags, token
        self.cookie = COOKIE
        self.build = 0
        self.process: "subprocess.Popen[bytes] | None" = None

    def install(self, builds: list[str]) -> None:
        """Puts the other build in the place of the module."""
        self.build = (self.build + 1) % len(builds)
        Path(shutil.copy(builds[self.build], f"{self.module}.new")).replace(self.module)

    def start(self, nodes: "list[Node]") -> None:
        peers = [f"--connect={node.name}" for node in nodes if node is not self]
        self.process = launch(self.log, *self.enter, self.mesh, "run", "--name", self.name, "--cookie", self.cookie,
                              "--listen", self.host, "--http", f"{self.host}:8080", "--module", self.module,
                              *peers, *self.flags)

    def send(self, number: signal.Signals) -> None:
        self.assert_running()
        assert self.process is not None
        self.process.send_signal(number)

    def wait(self) -> int:
        assert self.process is not None
        return self.process.wait(PATIENCE_S)

    def end(self, number: signal.Signals) -> None:
        self.send(number)
        code = self.wait()
        assert code == (0 if number == signal.SIGTERM else -number), f"{self.name} has exited with {code}"

    def assert_running(self) -> None:
        assert self.process is not None and self.process.poll() is None, f"{self.name} has exited; see {self.log}"

    def command(self, *words: str) -> str:
        return run(*self.enter, self.mesh, *words, "--cookie", self.cookie).decode()

    def cut(self, others: "list[Node]") -> None:
        """Drops the packets from these nodes, and only from these."""
        self.filter([f"ip saddr {node.host} drop" for node in others])

    def ask(self, path: str, message: object = None, timeout_ms: int = 1500) -> tuple[int, Any]:
        """Returns the status and the JSON of a response. Without one, it returns 0 and the reason."""
        status, body = request(self.host, 8080, self.token, path, message, timeout_ms)
        return status, json.loads(body) if status else body

    def ring_size(self, capability: str) -> int:
        """Returns how many nodes share the shards in this node's view, or 0 if it does not say."""
        self.assert_running()
        status, ring = self.ask(f"/admin/ring/{capability}")
        return sum(node["owned"] > 0 for node in ring["value"]["nodes"]) if status == 200 else 0
