"""The scenario `upgrade.rolling`: three nodes of the previous release on PostgreSQL are upgraded in turn under load,
and rolled back, and lose nothing.

    upgrade.py [--brief] OLD NEW FOLDER POSTGRESQL_URL

OLD and NEW are folders with `mesh`, station.so, ledger.so and alarm.so of each release. lanes.py has the load and the
oracle for processes in memory, ledgers.py those for durable ones, and alarms.py those for timers. --brief plays one
round instead of three, and lengthens the deadlines for a busy machine. The exit code is 77 if the network cannot be
set up. upgrade.sh prepares all this.
"""
import argparse
import contextlib
import os
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from alarms import Alarms
from cluster import Cluster, create_nodes
from lanes import DEFAULT_TIMEOUT_MS, Burst, Lanes, Violation
from ledgers import PUBLIC_PORT, Ledgers, current_minute
from machines import HUB, Node, run, until

PATIENT_MS = 60000
BURST = Burst(out_mb=2, in_mb=2)
CROSSING = ["post", "reminder", "fetch"]  # each must have begun on either release, and ended on the other


class Provider(ThreadingHTTPServer):
    """Refuses fetches while a node is replaced, so that one release must resume those that the other has saved."""
    request_queue_size = 1024
    is_open = False


class Handler(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        self.send_response_only(200 if self.server.is_open else 503)
        self.end_headers()


class Upgrade(Cluster):
    def __init__(self, args: argparse.Namespace, nodes: list[Node]) -> None:
        super().__init__(Lanes(nodes, PATIENT_MS if args.brief else DEFAULT_TIMEOUT_MS), args.folder, "upgrade")
        self.args = args
        self.ledgers = Ledgers(self.lanes, int(os.environ.get("MESH_TEST_SEED") or 0))
        self.alarms = Alarms(self.ledgers)
        self.provider = Provider((HUB, 8000), Handler)
        threading.Thread(target=self.provider.serve_forever, daemon=True).start()

    def install(self, node: Node, release: Path) -> None:
        """Replaces the files of a node that does not run."""
        node.mesh, node.module = str(release / "mesh"), release / "station.so"
        node.flags = [*self.common_flags, f"--module={release}/ledger.so", f"--store={self.args.store}",
                      f"--module={release}/alarm.so",
                      f"--service=provider,url=http://{HUB}:8000", f"--public={node.host}:{PUBLIC_PORT}",
                      "--public-hook=/hooks/{id}=lanes:Ledger:{id}", *[f"--drain-ms={PATIENT_MS}"] * self.args.brief]

    def replace(self, node: Node, release: Path) -> None:
        print(f"upgrade: {node.name} changes to the {release.name} release", flush=True)
        self.provider.is_open = False
        self.ledgers.open_more()
        with self.lanes.visited(), self.ledgers.changed():
            self.alarms.set_more()
            self.stop(node, BURST)
            self.install(node, release)
            self.start(node)
            until("the shards have moved", self.is_balanced, 0.2)
        self.provider.is_open = True
        for ledger in [*self.ledgers.acknowledged][-4:]:
            self.ledgers.talk(ledger)
        self.ledgers.repeat_keys([self.args.old / "mesh", self.args.new / "mesh"])
        self.ledgers.audit()
        self.alarms.audit(waits=False)
        for each in self.args.old, self.args.new:
            self.ledgers.check_export(run(each / "mesh", "export", "--store", self.args.store))
        self.audit()

    def check_crossings(self) -> str:
        crossed = {each: count for each, count in self.ledgers.crossings().items() if each[1] != each[2]}
        for kind in CROSSING:
            if sum(each[0] == kind for each in crossed) != 2:
                raise Violation(f"no {kind} has passed between the releases in each direction: {crossed}")
        return ", ".join(f"{kind} from {began} to {ended}: {n}" for (kind, began, ended), n in sorted(crossed.items()))

    def play(self) -> str:
        for node in self.nodes:
            self.install(node, self.args.old)
            node.start(self.nodes)
        self.await_cluster()
        self.lanes.start()
        for release in [self.args.new, self.args.old] * (1 if self.args.brief else 3):
            for node in self.nodes:
                self.replace(node, release)
        if not self.args.brief:
            minute = current_minute()
            until("every cron reminder has been due", lambda: current_minute() > minute, 1)
            self.ledgers.audit()
        self.alarms.audit(waits=True)
        summary = f"{self.audit()}; {self.ledgers.crossings().total()} durable changes; {self.check_crossings()}"
        for node in self.nodes:
            self.stop(node)
        self.check_logs()
        return summary


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--brief", action="store_true")
    for name in "old", "new", "folder":
        parser.add_argument(name, type=lambda text: Path(text).resolve())
    parser.add_argument("store")
    args = parser.parse_args()
    os.environ["no_proxy"] = HUB
    try:
        nodes = create_nodes(str(args.old / "mesh"), args.folder)
    except (OSError, RuntimeError) as error:
        print(f"skipped: the rolling upgrade: {error}")
        return 77
    with contextlib.suppress(PermissionError):
        os.nice(-10)  # a node that is starved for seconds counts as frozen, and may then lose states
    try:
        print(f"ok      upgrade: {Upgrade(args, nodes).play()}")
        return 0
    except (Violation, TimeoutError) as error:
        print(f"FAILED  upgrade: {error}; see {args.folder}")
        return 1


if __name__ == "__main__":
    sys.exit(main())
