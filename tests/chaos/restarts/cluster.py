"""The three nodes of the scenarios `restarts` and `upgrade.rolling`: their starts, their stops and their logs."""
import json
import secrets
import time
from collections import Counter
from pathlib import Path
from signal import SIGTERM
from typing import Any

from lanes import Burst, Lanes, Violation
from machines import Node, enter_private_network, until

# Casts to a process that moves cross the links three times, so a larger burst waits for the end of the rebalancing.
MOVING_BURST_MB = 12
# A stopped peer causes the first, and a busy machine the others.
EXPECTED_WARNINGS = {"cannot connect to node", "handler is stuck", "node was paused; probing peers before serving"}

Event = dict[str, Any]


def create_nodes(mesh: str, folder: Path) -> list[Node]:
    """Raises OSError or RuntimeError if the network cannot be set up."""
    folder.mkdir(parents=True, exist_ok=True)
    token = secrets.token_hex(16)
    (folder / "token").touch(0o600)
    (folder / "token").write_text(token)
    enter_private_network()
    return [Node(index, mesh, folder, [], token) for index in range(3)]


class Cluster:
    def __init__(self, lanes: Lanes, folder: Path, part: str) -> None:
        self.lanes, self.nodes, self.folder = lanes, lanes.entries, folder
        self.common_flags = ["--capability=lanes", "--no-epmd", "--port=4370", "--log-format=json",
                             f"--http-token-file={folder}/token"]
        self.stops_s: list[float] = []
        self.log_lines_read: Counter[str] = Counter()
        for index, node in enumerate(self.nodes):
            node.log = folder / f"{part}.n{index}.log"
            node.log.write_text("")

    # ---- Logs ----

    def complaints(self, node: Node) -> list[Event]:
        """Returns the node's unexpected warnings and errors since the last call."""
        lines = node.log.read_text().split("\n")[self.log_lines_read[node.name]:-1]
        self.log_lines_read[node.name] += len(lines)
        events = [json.loads(line) for line in lines if line.startswith("{")]
        # The line of a rate limit names the suppressed text in `message`.
        return [e for e in events
                if e["level"] in ("warn", "error") and e.get("message", e["msg"]) not in EXPECTED_WARNINGS]

    def check_logs(self) -> None:
        for node in self.nodes:
            if events := self.complaints(node):
                raise Violation(f"{node.name} has logged {json.dumps(events[0])}")

    # ---- Nodes ----

    def start_all(self, *flags: str) -> None:
        for node in self.nodes:
            node.flags = [*self.common_flags, *flags]
            node.start(self.nodes)
        self.await_cluster()

    def await_cluster(self) -> None:
        until("all nodes are ready",
              lambda: all(node.ring_size("lanes") == 3 and node.ask("/health")[0] == 200 for node in self.nodes), 0.2)
        self.lanes.entries = self.nodes

    def is_balanced(self) -> bool:
        owned = {each["name"]: each["owned"] for each in self.nodes[0].ask("/admin/ring/lanes")[1]["value"]["nodes"]}
        return all(node.ask("/stats")[1]["cluster"]["held"] == owned[node.name] for node in self.nodes)

    def stop(self, node: Node, burst: Burst = Burst(), expected_code: int = 0) -> None:
        """A stop that is expected to fail begins with a cut of the node's links."""
        if burst.out_mb > MOVING_BURST_MB:
            until("the shards have moved", self.is_balanced, 0.2)
        self.lanes.entries = [entry for entry in self.lanes.entries if entry is not node]
        paused = self.lanes.burst(node, burst) if self.lanes.entries else []
        if expected_code != 0:
            node.cut(self.lanes.entries)
        began = time.monotonic()
        node.send(SIGTERM)
        code = node.wait()
        self.stops_s.append(time.monotonic() - began)
        if code != expected_code:
            raise Violation(f"{node.name} has exited with {code} after {burst}; see {node.log}")
        if code != 0:  # the node has not closed its links in order, so a call could still be sent to it
            until("its links are down", lambda: all('"disconnected"' in e.log.read_text() for e in self.lanes.entries))
            node.cut([])
        self.lanes.resume(paused)

    def start(self, node: Node) -> None:
        node.start(self.nodes)
        self.await_cluster()
        self.check_logs()
        self.lanes.await_ticks()

    def audit(self) -> str:
        total = self.lanes.audit()
        self.check_logs()
        return (f"stops: {len(self.stops_s)}, the longest {max(self.stops_s):.1f} s; {total['visits']} HTTP calls, "
                f"{total['calls_received']} calls and {total['casts_received']} casts, "
                f"{total['large_received']} of them of 1 MB")
