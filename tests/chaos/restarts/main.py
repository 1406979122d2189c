"""The scenario `restarts`: three nodes on links of 100 Mbit/s are stopped and started in turn, and lose nothing.

    main.py [--brief] [--part PART]... MESH MODULE FOLDER [POSTGRESQL_URL]

Each part has a new cluster, and ends at its first violation. The exit code is 77 if the network cannot be set up.
PYTHONPATH must contain tests/support/net.
"""
import argparse
import shutil
import sys
from pathlib import Path

from cluster import Cluster, create_nodes
from lanes import STATIONS, Burst, Lanes, Violation
from machines import Node, until

RATE = "100mbit"
# Before successive stops. The largest burst and the states need about 3 s, and a waiting process is overdue after 4 s.
BURSTS = [Burst(out_mb=32, quiet=True), Burst(out_mb=24), Burst(), Burst(out_mb=8, in_mb=8), Burst(in_mb=12)]
SHORT_DEADLINE = "--drain-ms=100"


class Scenario(Cluster):
    def __init__(self, args: argparse.Namespace, nodes: list[Node], part: str) -> None:
        super().__init__(Lanes(nodes), args.folder, part)
        self.args = args

    def restart(self, node: Node, burst: Burst) -> None:
        with self.lanes.visited():
            self.stop(node, burst)
            self.start(node)

    def restart_each(self) -> None:
        for node in self.nodes:
            self.restart(node, BURSTS[len(self.stops_s) % len(BURSTS)])

    # ---- Parts. Each returns its summary ----

    def memory(self) -> str:
        self.start_all()
        self.lanes.start()
        for _ in range(1 if self.args.brief else 10):
            self.restart_each()
        return self.audit()

    def large_states(self) -> str:
        """The hand-off takes longer than the timeout of a call."""
        self.start_all()
        self.lanes.start()
        for station in STATIONS:
            self.lanes.order(station, "ballast", 2_500_000)
        self.restart(self.nodes[0], Burst())
        return self.audit()

    def store(self) -> str:
        self.start_all(f"--store={self.args.store}")
        self.lanes.start()
        self.restart_each()
        with self.lanes.visited():
            for node in self.nodes[:-1]:
                self.stop(node, Burst(out_mb=8, in_mb=8))
                self.lanes.await_ticks()
        self.stop(self.nodes[-1])
        self.check_logs()
        self.start_all(f"--store={self.args.store}")
        self.lanes.await_ticks()
        return self.audit()

    def late_states(self) -> str:
        self.start_all(SHORT_DEADLINE)
        until("the shards have moved", self.is_balanced, 0.2)
        for station in STATIONS:
            self.lanes.order(station, "pause", 1)
            self.lanes.visit(station)
        self.stop(self.nodes[0], expected_code=1)
        named = {e["id"] for e in self.complaints(self.nodes[0]) if e["msg"] == "state is not handed over"}
        lost = {station for station in STATIONS if self.lanes.order(station)["visits"] == 0}
        if not lost or lost - named:
            raise Violation(f"the states {sorted(lost)} are lost, and the log names {sorted(named)}")
        return f"exit code 1, and the log names all {len(lost)} lost states"

    def late_casts(self) -> str:
        self.start_all(SHORT_DEADLINE)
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
    parser.add_argument("--part", action="append", choices=parts)
    parser.add_argument("mesh")
    parser.add_argument("module")
    parser.add_argument("folder", type=lambda text: Path(text).resolve())
    parser.add_argument("store", nargs="?")
    args = parser.parse_args()
    parts = args.part or parts
    if "store" in parts and not args.store:
        parser.error("the part `store` needs a store")
    try:
        nodes = create_nodes(args.mesh, args.folder)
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
