"""The peers and reloads of the soak test. They are paced so that a node reaches their bounds early."""
import itertools
import json
import subprocess
import threading
import time
from collections import Counter
from signal import SIGKILL, SIGTERM
from typing import Iterator

from load import Violation
from machines import PATIENCE_S, Node, until

# The bounds of docs/reference/limits.md: a node remembers so many names of each kind, and loads so much code.
BOUNDS = {"guest left": 1024, "guest died": 64, "reload": 500}
BOUNDS_REACHED_S = 480
WORKER_S = 20  # a worker serves for this time, and the cluster is without one for as long
GUEST_DIES_EVERY = 8
# Killed peers cause the first four, the bounds the next two, and a busy machine the others.
EXPECTED_WARNINGS = {"cannot connect to node", "partial partition detected", "client refused",
                     "peer is linked to other nodes but not to this one", "limit reached", "reload failed",
                     "handler is stuck", "node was paused; probing peers before serving"}


def complaints(node: Node) -> list[str]:
    """Returns the node's unexpected warnings and errors. The line of a rate limit names its text in `message`."""
    events = [json.loads(line) for line in node.log.read_text().split("\n")[:-1] if line.startswith("{")]
    return [f"{node.name} has logged {json.dumps(event)}" for event in events
            if event["level"] in ("warn", "error") and event.get("message", event["msg"]) not in EXPECTED_WARNINGS]


class Churn:
    def __init__(self, nodes: list[Node], builds: list[str], quiet: threading.Event) -> None:
        self.nodes, self.builds, self.quiet = nodes, builds, quiet
        self.counts: Counter[str] = Counter()  # each key has one writer
        self.complaints: list[str] = []  # of the peers, whose logs are not kept

    def paced(self, interval_s: float) -> Iterator[int]:
        began = time.monotonic()
        for number in itertools.count():
            if self.quiet.wait(max(0, began + number * interval_s - time.monotonic())):
                return
            yield number

    def unreached(self) -> list[str]:
        return [kind for kind, bound in BOUNDS.items() if self.counts[kind] < bound]

    def join(self, peer: Node, name: str, listed: list[Node]) -> None:
        peer.name = f"{name}@{peer.host}"
        peer.log.write_text("")
        peer.start(listed)

        def is_ready() -> bool:
            peer.assert_running()
            log = peer.log.read_text()
            return "is ready" in log and all(f'"connected","peer":"{node.name}"' in log for node in self.nodes)

        until(f"{peer.name} is ready and linked to all nodes", is_ready, 0.02)

    def end(self, peer: Node, kind: str, dies: bool) -> None:
        peer.end(SIGKILL if dies else SIGTERM)
        self.complaints += complaints(peer)
        self.counts[f"{kind} {'died' if dies else 'left'}"] += 1

    def guests(self, peer: Node) -> None:
        """A guest is a member of the cluster without capabilities."""
        visits = BOUNDS["guest left"] * GUEST_DIES_EVERY / (GUEST_DIES_EVERY - 1)
        for number in self.paced(BOUNDS_REACHED_S / visits):
            self.join(peer, f"guest{number}", self.nodes)
            self.end(peer, "guest", dies=number % GUEST_DIES_EVERY == 0)

    def workers(self, peer: Node) -> None:
        """A worker is given one address. It takes a quarter of the shards, and so ends with running processes."""
        for number in self.paced(2 * WORKER_S):
            peer.install(self.builds)
            self.join(peer, f"worker{number}", [self.nodes[number % len(self.nodes)]])
            self.await_ring(len(self.nodes) + 1)
            self.quiet.wait(WORKER_S)
            self.end(peer, "worker", dies=number % 3 == 2)
            self.await_ring(len(self.nodes))

    def await_ring(self, size: int) -> None:
        until(f"{size} nodes share the shards", lambda: all(node.ring_size("shop") == size for node in self.nodes), 0.5)

    def reloads(self) -> None:
        """Beyond its limit, a node must refuse each reload, and keep nothing of it."""
        for number in self.paced(BOUNDS_REACHED_S / BOUNDS["reload"]):
            is_allowed = number < BOUNDS["reload"]
            for node in self.nodes:
                if number <= BOUNDS["reload"]:
                    node.install(self.builds)
                done = subprocess.run([*node.enter, node.mesh, "reload", "--node", node.name, "--cookie", node.cookie],
                                      capture_output=True, text=True, timeout=PATIENCE_S)
                said = done.stdout + done.stderr
                code, phrase = (0, "reloaded") if is_allowed else (1, "restart it")
                if done.returncode != code or phrase not in said:
                    raise Violation(f"reload {number + 1} of {node.name} has exited with {done.returncode}: {said}")
            self.counts["reload" if is_allowed else "reload refused"] += 1
