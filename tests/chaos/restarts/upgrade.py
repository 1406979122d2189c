"""The scenario `upgrade.rolling`: three nodes of the previous release on PostgreSQL are upgraded in turn under load,
and rolled back, and lose nothing.

    upgrade.py [--brief] OLD NEW FOLDER PG_CTL POSTGRESQL_FOLDER

The upgrade takes the changelog's steps and no others. It begins with a short cookie, and with a database server that
is on another machine and has no TLS.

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
from typing import NamedTuple

from alarms import Alarms
from cluster import Cluster, Event, create_nodes
from lanes import DEFAULT_TIMEOUT_MS, Burst, Lanes, Violation
from ledgers import PUBLIC_PORT, Ledgers, current_minute
from machines import COOKIE, HUB, Node, run, until

PATIENT_MS = 60000
BURST = Burst(out_mb=2, in_mb=2)
CROSSING = ["post", "reminder", "fetch"]  # each must have begun on either release, and ended on the other
SHORT_COOKIE, ALLOW_PLAIN = "mesh", "--allow-plain"
OLD_COOKIE = f"--old-cookie={SHORT_COOKIE}"
STORE = f"postgresql://mesh@{HUB}/postgres"


class Setup(NamedTuple):
    release: Path
    cookie: str
    flags: tuple[str, ...] = ()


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
        self.setups: dict[Node, Setup] = {}
        self.ledgers = Ledgers(self.lanes, int(os.environ.get("MESH_TEST_SEED") or 0))
        self.alarms = Alarms(self.ledgers)
        self.provider = Provider((HUB, 8000), Handler)
        threading.Thread(target=self.provider.serve_forever, daemon=True).start()

    def store_for(self, release: Path) -> str:
        return f"{STORE}?sslmode=disable" if release == self.args.new else STORE

    def install(self, node: Node, setup: Setup) -> None:
        """Replaces the files and the settings of a node that does not run."""
        release = setup.release
        self.setups[node] = setup
        node.mesh, node.module, node.cookie = str(release / "mesh"), release / "station.so", setup.cookie
        node.flags = [*self.common_flags, f"--module={release}/ledger.so", f"--store={self.store_for(release)}",
                      f"--module={release}/alarm.so", *setup.flags,
                      f"--service=provider,url=http://{HUB}:8000", f"--public={node.host}:{PUBLIC_PORT}",
                      "--public-hook=/hooks/{id}=lanes:Ledger:{id}", *[f"--drain-ms={PATIENT_MS}"] * self.args.brief]

    def commands_for(self, node: Node) -> list[list[str]]:
        """Returns the `mesh call` of each release that can reach the node from another machine."""
        setup = self.setups[node]
        old, new = ([f"{release}/mesh", "call", f"--cookie={setup.cookie}"]
                    for release in (self.args.old, self.args.new))
        if setup.release == self.args.old or setup.cookie == SHORT_COOKIE:
            return [old, [*new, ALLOW_PLAIN]]
        return [old, new] if ALLOW_PLAIN in setup.flags else [new]

    def replace(self, node: Node, setup: Setup) -> None:
        print(f"upgrade: {node.name} changes to the {setup.release.name} release", flush=True)
        self.provider.is_open = False
        self.ledgers.open_more()
        with self.lanes.visited(), self.ledgers.changed():
            self.alarms.set_more()
            self.stop(node, BURST)
            self.install(node, setup)
            self.start(node)
            until("the shards have moved", self.is_balanced, 0.2)
        self.provider.is_open = True
        for ledger in [*self.ledgers.acknowledged][-4:]:
            self.ledgers.talk(ledger)
        self.ledgers.repeat_keys(self.commands_for)
        self.ledgers.audit()
        self.alarms.audit(waits=False)
        for each in self.args.old, self.args.new:
            self.ledgers.check_export(run(each / "mesh", "export", "--store", self.store_for(each)))
        self.audit()

    def reconfigure(self, cookie: str, *flags: str) -> None:
        """Restarts each node of the new release with other settings. The next `replace` audits the load."""
        print(f"upgrade: the nodes restart with {[*flags]}", flush=True)
        with self.lanes.visited(), self.ledgers.changed():
            for node in self.nodes:
                self.stop(node)
                self.install(node, Setup(self.args.new, cookie, flags))
                node.start(self.nodes)
                self.await_cluster()
        self.check_logs()

    def complaints(self, node: Node) -> list[Event]:
        """A node warns of allow-plain while it has that, and of each peer that first tries the new cookie in vain."""
        changes_cookie = any(OLD_COOKIE in setup.flags for setup in self.setups.values())
        return [e for e in super().complaints(node) if e["msg"] != "connections without TLS are allowed"
                and not (changes_cookie and e.get("why") == "the cookies differ")]

    def check_no_link_is_plain(self) -> None:
        for node in self.nodes:
            stats = node.ask("/stats")[1]["cluster"]
            if stats["plain_links"] or stats["old_cookie_links"]:
                raise Violation(f"{node.name} has a link that needs allow-plain or the old cookie: {stats}")

    def upgrade(self) -> None:
        cookie = self.nodes[0].cookie
        for node in self.nodes:
            self.replace(node, Setup(self.args.new, cookie, (ALLOW_PLAIN,)))
        if cookie == SHORT_COOKIE:
            self.reconfigure(COOKIE, ALLOW_PLAIN, OLD_COOKIE)
        self.check_no_link_is_plain()
        self.reconfigure(COOKIE)
        self.check_no_link_is_plain()
        self.ledgers.repeat_keys(self.commands_for)

    def roll_back(self) -> None:
        self.reconfigure(COOKIE, ALLOW_PLAIN)
        for node in self.nodes:
            self.replace(node, Setup(self.args.old, COOKIE))

    def check_crossings(self) -> str:
        crossed = {each: count for each, count in self.ledgers.crossings().items() if each[1] != each[2]}
        for kind in CROSSING:
            if sum(each[0] == kind for each in crossed) != 2:
                raise Violation(f"no {kind} has passed between the releases in each direction: {crossed}")
        return ", ".join(f"{kind} from {began} to {ended}: {n}" for (kind, began, ended), n in sorted(crossed.items()))

    def play(self) -> str:
        for node in self.nodes:
            self.install(node, Setup(self.args.old, SHORT_COOKIE))
            node.start(self.nodes)
        self.await_cluster()
        self.lanes.start()
        for _ in range(1 if self.args.brief else 3):
            self.upgrade()
            self.roll_back()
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


def move_database_to_hub(pg_ctl: Path, folder: Path) -> None:
    """Restarts the server of support/postgres.sh in this program's network, where it listens for the nodes."""
    with (folder / "data/pg_hba.conf").open("a") as rules:
        rules.write("host all all samenet trust\n")
    run("runuser", "-u", "postgres", "--", pg_ctl, "restart", "--wait", "-D", folder / "data", "-l", folder / "log",
        "-o", f"-k {folder} -c listen_addresses={HUB}")


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--brief", action="store_true")
    for name in "old", "new", "folder", "pg_ctl", "database":
        parser.add_argument(name, type=lambda text: Path(text).resolve())
    args = parser.parse_args()
    os.environ["no_proxy"] = HUB
    try:
        nodes = create_nodes(str(args.old / "mesh"), args.folder)
    except (OSError, RuntimeError) as error:
        print(f"skipped: the rolling upgrade: {error}")
        return 77
    move_database_to_hub(args.pg_ctl, args.database)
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
