"""The network and the nodes of the chaos scenarios `fetches`, `restarts` and `servers`.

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
PATIENCE_S = 120
CLONE_NEWNET = 0x40000000


def until(what: str, holds: Callable[[], object], every_s: float = 0.05, patience_s: int = PATIENCE_S) -> None:
    deadline = time.monotonic() + patience_s
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {patience_s} s until {what}")
        time.sleep(every_s)


def run(*words: object) -> bytes:
    done = subprocess.run([str(word) for word in words], capture_output=True, timeout=PATIENCE_S)
    if done.returncode != 0:
        raise RuntimeError(f"{done.args} has failed: {(done.stdout[-2000:] + done.stderr).decode()}")
    return done.stdout


def launch(log: Path, *words: object) -> "subprocess.Popen[bytes]":
    """Starts a program. `words` may begin with options of setpriv. Main thread only: the child ends with its thread."""
    with log.open("ab") as out:
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *map(str, words)], stdout=out, stderr=out)


def enter_private_network() -> None:
    """Call it before the program has threads."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace, which needs root")
    for command in ("link set lo up", "link add switch up type bridge", f"addr add {HUB}/24 dev switch"):
        run("ip", *command.split())


class Node:
    """A machine and its `mesh run`."""

    def __init__(self, index: int, mesh: str, folder: Path, flags: list[str], token: str) -> None:
        self.host = f"10.77.0.{11 + index}"
        self.name = f"n{index}@{self.host}"
        self.port = f"port{index}"  # of the bridge
        self.mesh, self.flags, self.token = mesh, flags, token
        self.log, self.module = folder / f"n{index}.log", folder / f"n{index}.so"
        self.build = 0
        self.process: "subprocess.Popen[bytes] | None" = None
        holder = launch(self.log, "unshare", "--net", "sleep", "infinity").pid
        until("a namespace exists", lambda: os.readlink(f"/proc/{holder}/ns/net") != os.readlink("/proc/self/ns/net"))
        self.enter = ["nsenter", f"--net=/proc/{holder}/ns/net"]
        run("ip", *f"link add {self.port} type veth peer name eth0 netns {holder}".split())
        run("ip", *f"link set {self.port} master switch up".split())
        for command in ("link set lo up", f"addr add {self.host}/24 dev eth0", "link set eth0 up"):
            run(*self.enter, "ip", *command.split())
        run(*self.enter, "nft", "add table inet chaos; add chain inet chaos in { type filter hook input priority 0; }")

    def install(self, builds: list[str]) -> None:
        """Puts the other build in the place of the module."""
        self.build = (self.build + 1) % len(builds)
        Path(shutil.copy(builds[self.build], f"{self.module}.new")).replace(self.module)

    def start(self, nodes: "list[Node]") -> None:
        peers = [f"--connect={node.name}" for node in nodes if node is not self]
        self.process = launch(self.log, *self.enter, self.mesh, "run", "--name", self.name, "--cookie", "mesh",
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
        return run(*self.enter, self.mesh, *words, "--cookie", "mesh").decode()

    def cut(self, others: "list[Node]") -> None:
        """Drops the packets from these nodes, and only from these."""
        rules = [f"add rule inet chaos in ip saddr {node.host} drop" for node in others]
        run(*self.enter, "nft", ";".join(["flush chain inet chaos in", *rules]))

    def limit_rate(self, rate: str) -> None:
        """Limits what the machine sends, and what it receives."""
        bucket = f"root tbf rate {rate} burst 128k latency 50ms"
        run(*self.enter, "tc", *f"qdisc add dev eth0 {bucket}".split())
        run("tc", *f"qdisc add dev {self.port} {bucket}".split())

    def ask(self, path: str, message: object = None, timeout_ms: int = 1500) -> tuple[int, Any]:
        """Returns the status and the JSON of a response. Without one, it returns 0 and the reason."""
        connection = http.client.HTTPConnection(self.host, 8080, timeout=timeout_ms / 1000 + 0.5)
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json",
                   "Mesh-Timeout-Ms": str(timeout_ms)}
        try:
            method, body = ("GET", None) if message is None else ("POST", json.dumps(message))
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, json.load(response)
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)
        finally:
            connection.close()

    def ring_size(self, capability: str) -> int:
        """Returns how many nodes share the shards in this node's view, or 0 if it does not say."""
        self.assert_running()
        status, ring = self.ask(f"/admin/ring/{capability}")
        return sum(node["owned"] > 0 for node in ring["value"]["nodes"]) if status == 200 else 0
