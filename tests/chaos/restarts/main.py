"""The scenario `restarts`: three nodes on links of 100 Mbit/s are stopped and started in turn, and lose nothing.

    main.py [--brief] [--part PART]... [--old MESH] MESH MODULE FOLDER [POSTGRESQL_URL]

Each part has a new cluster, and ends at its first violation. The part `upgrade` needs --old, the program of an earlier
release, and a module that is built for that release. The exit code is 77 if the network cannot be set up.
PYTHONPATH must contain tests/support/net.
"""
import argparse
import json
import secrets
import shutil
import sys
import time
from collections import Counter
from pathlib import Path
from signal import SIGTERM
from typing import Any

from lanes import STATIONS, Burst, Lanes, Violation
from machines import Node, enter_private_network, until

RATE = "100mbit"
# Before successive stops. The largest burst and the states need about 3 s, and a waiting process is overdue after 4 s.
BURSTS = [Burst(out_mb=32, quiet=True), Burst(out_mb=24), Burst(), Burst(out_mb=8, in_mb=8), Burst(in_mb=12)]
# Casts to a process that moves cross the links three times, so a larger burst waits for the end of the rebalancing.
MOVING_BURST_MB = 12
SHORT_DEADLINE = "--drain-ms=100"
# A stopped peer causes the first, and a busy machine the others.
EXPECTED_WARNINGS = {"cannot connect to node", "handler is stuck", "node was paused; probing peers before serving"}

Event = dict[str, Any]


class Scenario:
    def __init__(self, args: argparse.Namespace, nodes: list[Node], part: str) -> None:
        self.args, self.nodes = args, nodes
        self.lanes = Lanes(nodes)
        self.stops_s: list[float] = []
        self.log_lines_read: Counter[str] = Counter()
        for index, node in enumerate(nodes):
            node.log = args.folder / f"{part}.n{index}.log"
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

    def start_all(self, mesh: str, *flags: str) -> None:
        for node in self.nodes:
            node.mesh = mesh
            node.flags = ["--capability=lanes", "--no-epmd", "--port=4370", "--log-format=json",
                          f"--http-token-file={self.args.folder}/token", *flags]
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
        if burst.out_mb > MOVING_BURST_MB:
            until("the shards have moved", self.is_balanced, 0.2)
        self.lanes.entries = [entry for entry in self.lanes.entries if entry is not node]
        paused = self.lanes.burst(node, burst) if self.lanes.entries else []
        began = time.monotonic()
        node.send(SIGTERM)
        code = node.wait()
        self.stops_s.append(time.monotonic() - began)
        if code != expected_code:
            raise Violation(f"{node.name} has exited with {code} after {burst}; see {node.log}")
        if code != 0:  # the node has not closed its links in order, so a call could still be sent to it
            until("its links are down", lambda: all('"disconnected"' in e.log.read_text() for e in self.lanes.entries))
        self.lanes.resume(paused)

    def restart(self, node: Node, mesh: str, burst: Burst) -> None:
        with self.lanes.visited():
            self.stop(node, burst)
            node.mesh = mesh
            node.start(self.nodes)
            self.await_cluster()
            self.check_logs()
            self.lanes.await_ticks()

    def restart_each(self, mesh: str) -> None:
        """Nodes of an earlier release may lose a burst, so they stop without one."""
        for node in self.nodes:
            burst = BURSTS[len(self.stops_s) % len(BURSTS)]
            self.restart(node, mesh, burst if node.mesh == self.args.mesh else Burst())

    def audit(self) -> str:
        total = self.lanes.audit()
        self.check_logs()
        return (f"stops: {len(self.stops_s)}, the longest {max(self.stops_s):.1f} s; {total['visits']} HTTP calls, "
                f"{total['calls_received']} calls and {total['casts_received']} casts, "
                f"{total['large_received']} of them of 1 MB")

    # ---- Parts. Each returns its summary ----

    def memory(self) -> str:
        self.start_all(self.args.mesh)
        self.lanes.start()
        for _ in range(1 if self.args.brief else 10):
            self.restart_each(self.args.mesh)
        return self.audit()

    def large_states(self) -> str:
        """The handover takes longer than the timeout of a call."""
        self.start_all(self.args.mesh)
        self.lanes.start()
        for station in STATIONS:
            self.lanes.order(station, "ballast", 2_500_000)
        self.restart(self.nodes[0], self.args.mesh, Burst())
        return self.audit()

    def store(self) -> str:
        self.start_all(self.args.mesh, f"--store={self.args.store}")
        self.lanes.start()
        self.restart_each(self.args.mesh)
        with self.lanes.visited():
            for node in self.nodes[:-1]:
                self.stop(node, Burst(out_mb=8, in_mb=8))
                self.lanes.await_ticks()
        self.stop(self.nodes[-1])
        self.check_logs()
        self.start_all(self.args.mesh, f"--store={self.args.store}")
        self.lanes.await_ticks()
        return self.audit()

    def upgrade(self) -> str:
        self.start_all(self.args.old)
        self.lanes.start()
        self.restart_each(self.args.mesh)
        self.restart_each(self.args.old)
        return self.audit()

    def late_states(self) -> str:
        self.start_all(self.args.mesh, SHORT_DEADLINE)
        until("the shards have moved", self.is_balanced, 0.2)
        for station in STATIONS:
            self.lanes.order(station, "pause", 1)
            self.lanes.visit(station)
            if self.lanes.hosts[station] == self.nodes[0].name:
                self.lanes.order(station, "ballast", 8_000_000)
        self.stop(self.nodes[0], expected_code=1)
        named = {e["id"] for e in self.complaints(self.nodes[0]) if e["msg"] == "state is not handed over"}
        lost = {station for station in STATIONS if self.lanes.order(station)["visits"] == 0}
        if not lost or lost - named:
            raise Violation(f"the states {sorted(lost)} are lost, and the log names {sorted(named)}")
        return f"exit code 1, and the log names all {len(lost)} lost states"

    def late_casts(self) -> str:
        self.start_all(self.args.mesh, SHORT_DEADLINE)
        for station in STATIONS:
            self.lanes.order(station, "pause", 1)
        self.stop(self.nodes[0], Burst(out_mb=48, quiet=True), expected_code=1)
        for event in self.complaints(self.nodes[0]):
            if event["msg"] == "stopping with undelivered messages" and event["bytes"] > 0 and event["peer"]:
                return f"exit code 1, and the log names {event['bytes']} bytes for {event['peer']}"
        raise Violation(f"{self.nodes[0].log} does not name the undelivered casts")


def play(args: argparse.Namespace, nodes: list[Node], part: str) -> bool:
    try:
        print(f"ok      restarts: {part}: {getattr(Scenario(args, nodes, part), part)()}", flush=True)
        return True
    except (Violation, TimeoutError) as error:
        print(f"FAILED  restarts: {part}: {error}", flush=True)
        return False
    finally:
        for node in nodes:
            if node.process is not None:
                node.process.kill()
                node.wait()


def main() -> int:
    parts = ["memory", "large_states", "store", "late_states", "late_casts"]
    parser = argparse.ArgumentParser()
    parser.add_argument("--brief", action="store_true")
    parser.add_argument("--part", action="append", choices=[*parts, "upgrade"])
    parser.add_argument("--old")
    parser.add_argument("mesh")
    parser.add_argument("module")
    parser.add_argument("folder", type=lambda text: Path(text).resolve())
    parser.add_argument("store", nargs="?")
    args = parser.parse_args()
    parts = args.part or parts
    if ("store" in parts and not args.store) or ("upgrade" in parts and not args.old):
        parser.error("the part `store` needs a store, and `upgrade` needs --old")
    args.folder.mkdir(parents=True, exist_ok=True)
    token = secrets.token_hex(16)
    (args.folder / "token").touch(0o600)
    (args.folder / "token").write_text(token)
    try:
        enter_private_network()
        nodes = [Node(index, args.mesh, args.folder, [], token) for index in range(3)]
        for node in nodes:
            node.limit_rate(RATE)
    except (OSError, RuntimeError) as error:
        print(f"skipped restarts: {error}")
        return 77
    for node in nodes:
        shutil.copy(args.module, node.module)
    passed = [play(args, nodes, part) for part in parts]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
