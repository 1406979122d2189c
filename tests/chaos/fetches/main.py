"""The scenario `fetches`: durable processes on three nodes call an unreliable provider, while the nodes fail.

    main.py [--brief] [--from MESH BUILD] MESH FIRST_BUILD SECOND_BUILD FOLDER POSTGRESQL_URL

MESH_TEST_SEED decides the faults, the jobs and the provider's answers. The verdict comes from an export of the store,
so no call prompts a process to finish its fetches. With --from, the nodes begin with the previous release, and are
upgraded in turn.
"""
import argparse
import itertools
import os
import random
import secrets
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP, SIGTERM
from typing import Iterator
from urllib.parse import parse_qs, urlsplit

import judge
from causes import SETTLE_S, Causes, Fault, read_exits
from machines import HUB, Node, enter_private_network, run, until
from provider import ANSWERS, LONG_JOB, Nginx, Provider

PROCESSES, JOBS_PER_S = 40, 15
TWISTS = {"plain": 70, "crash": 6, "retract": 4, "stumble": 5, "chain": 15}
FAULTS = ["kill", "stop", "drain", "join", "partition", "freeze", "reload", "rotate", "kill_nginx"]
# What causes.py makes of the whole time that a fault takes. The others move shards.
PERIODS = {"partition": "split", "freeze": "split", "reload": "calm", "rotate": "calm", "kill_nginx": "calm"}
REQUEST_BODY = "the body of a saved request"  # of fetcher.c
REREAD_S = 1.1  # a node may use a secret for a second after its file has changed

# The run fails if one of these has not occurred.
REQUIRED = {
    "faults": [*FAULTS, "kill_all"],
    "calls": ["start 200", "crash 500", "cancel 200"],
    "fetches": ["one attempt", "resent", "retract", "stumble", "chained", "ended in another build", "signed again"],
    "causes": ["provider", "kill", "outlived a crash", "outlived a drain", "outlived a join"],
    "sends": [*ANSWERS],
    "outcomes": ["200", "400", "broken", "unknown", "cancelled after a send"],
    "nginx": ["whole HTTP/2.0", "stream HTTP/1.1"],
    "searched": ["dump with requests", "export with requests", "database file with requests", "log"],
}
REQUIRED_IN_UPGRADE = {
    "faults": ["upgrade", "kill", "drain", "kill_all"],
    "fetches": ["saved on the old release, ended here", "saved here, ended on the old release", "signed again"],
}


class Scenario:
    def __init__(self, args: argparse.Namespace, nginx: Nginx) -> None:
        self.args, self.nginx = args, nginx
        self.folder: Path = args.folder
        self.seed = int(os.environ.get("MESH_TEST_SEED") or 0)
        self.random = random.Random(self.seed)
        self.provider = Provider(self.seed)
        self.lock = threading.Lock()  # for the counts of calls
        self.counts: dict[str, Counter[str]] = {"faults": Counter(), "calls": Counter(), "searched": Counter()}
        self.violations: list[str] = []
        self.faults: list[Fault] = []
        self.secrets: list[tuple[str, str]] = []
        self.oldest_secret = 0  # the index of the oldest pair that a new fetch may send
        self.acknowledged: dict[str, int] = {}  # oldest_secret at the start of each fetch
        self.cancelled: list[str] = []
        self.quiet = threading.Event()
        self.write_secrets()
        token = secrets.token_hex(16)
        (self.folder / "token").touch(0o600)
        (self.folder / "token").write_text(token)
        service = f"provider,url=https://{HUB}:8443/v1,ca={nginx.ca},bearer=bearer,secret-headers.x-api-key=key"
        flags = ["--capability=jobs", f"--store={args.store}", "--reloadable", "--quarantine-ms=1000",
                 "--drain-ms=5000", "--log-level=debug", f"--http-token-file={self.folder}/token",
                 f"--service={service},max-transfers=16", f"--secret=bearer={self.folder}/bearer",
                 f"--secret=key={self.folder}/key"]
        self.nodes = [Node(i, args.mesh, self.folder, flags, token) for i in range(3)]
        self.newcomer = Node(3, args.mesh, self.folder, flags, token)

    # ---- Load ----

    def call(self, node: Node, process: int, kind: str, message: list[object]) -> object:
        status, reply = node.ask(f"/call/jobs/Fetcher/p{process}", message)
        with self.lock:
            self.counts["calls"][f"{kind} {status or 'unanswered'}"] += 1
        return reply if status == 200 else None

    def do_job(self, job: int) -> None:
        dice = random.Random(f"{self.seed}/{job}")
        process, oldest_secret = dice.randrange(PROCESSES), self.oldest_secret
        twist = dice.choices([*TWISTS], [*TWISTS.values()])[0]
        order = ["start", job, dice.choice([1, 3, 5]), dice.randrange(2), int(dice.random() < 0.3), twist]
        name = self.call(dice.choice(self.nodes), process, "crash" if twist == "crash" else "start", order)
        if not isinstance(name, str):
            return
        self.acknowledged[name] = oldest_secret
        if dice.random() < 0.15:
            time.sleep(dice.random() ** 3)
            if self.call(dice.choice(self.nodes), process, "cancel", ["cancel", name]):
                self.cancelled.append(name)

    def load(self) -> None:
        with ThreadPoolExecutor(64) as pool:
            numbers = itertools.takewhile(lambda _: not self.quiet.wait(1 / JOBS_PER_S), itertools.count())
            list(pool.map(self.do_job, numbers))

    # ---- Faults. Each hits a node that has open requests ----

    @contextmanager
    def recorded(self, kind: str, node: Node) -> Iterator[None]:
        began = time.time()
        yield
        self.faults.append(Fault(kind, node.host, began, time.time()))

    def end(self, node: Node, kind: str) -> None:
        with self.recorded(kind, node):
            node.end(SIGKILL if kind == "kill" else SIGTERM)

    def kill(self, node: Node) -> None:
        self.end(node, "kill")
        time.sleep(self.random.choice([0, 2]))
        node.start(self.nodes)

    def stop(self, node: Node) -> None:
        self.end(node, "stop")
        node.start(self.nodes)

    def drain(self, node: Node) -> None:
        node.command("drain", node.name)
        node.command("drain", node.name, "--undo")

    def join(self, node: Node) -> None:
        """A fourth node stays for longer than half of drain-ms."""
        self.newcomer.install(self.args.builds)
        self.newcomer.start(self.nodes)
        until("a fourth node has shards", lambda: node.ring_size("jobs") == 4, 0.2)
        time.sleep(4)
        self.newcomer.command("drain", self.newcomer.name)
        self.end(self.newcomer, "stop")

    def upgrade(self, node: Node) -> None:
        """The first node is killed, so that it leaves claims."""
        self.end(node, "stop" if self.counts["faults"]["upgrade"] else "kill")
        node.mesh, node.flags = self.args.mesh, [*node.flags, "--allow-plain"]
        node.install(self.args.builds)
        node.start(self.nodes)

    def partition(self, node: Node) -> None:
        """Both sides keep the store, the provider and their callers, so both run every process."""
        others = self.others(node)
        node.cut(others)
        for other in others:
            other.cut([node])
        until("the cluster has split", lambda: node.ring_size("jobs") == 1 and others[0].ring_size("jobs") == 2)
        time.sleep(4)
        for each in self.nodes:
            each.cut([])

    def freeze(self, node: Node) -> None:
        node.send(SIGSTOP)
        until("the frozen node is given up", lambda: self.others(node)[0].ring_size("jobs") == 2)
        time.sleep(1.5)
        node.send(SIGCONT)

    def reload(self, node: Node) -> None:
        node.install(self.args.builds)
        answer = node.command("reload", "--node", node.name)
        assert "reloaded" in answer, answer

    def rotate(self, _: Node) -> None:
        self.write_secrets()
        time.sleep(REREAD_S)
        self.oldest_secret = len(self.secrets) - 1
        self.search_store()

    def kill_nginx(self, node: Node) -> None:
        with self.recorded("nginx", node):
            self.nginx.kill()
            time.sleep(1)
            self.nginx.start()

    def kill_all(self, _: Node) -> None:
        """Also ends the load: the nodes have to find the pending fetches by themselves."""
        self.quiet.set()
        for node in self.nodes:
            self.end(node, "kill")
        self.search_store()
        for node in self.nodes:
            node.start(self.nodes)

    def others(self, node: Node) -> list[Node]:
        return [other for other in self.nodes if other is not node]

    def await_cluster(self) -> None:
        until("all nodes share the shards", lambda: all(node.ring_size("jobs") == 3 for node in self.nodes), 0.2)

    def start_long_requests(self, twist: str) -> None:
        """They have one attempt, and begin when no partition could explain their failure."""
        healed = max((fault.ended for fault in self.faults if fault.kind == "split"), default=0)
        time.sleep(max(0, healed + SETTLE_S + 1 - time.time()))
        for process in range(PROCESSES // 2):
            self.call(self.random.choice(self.nodes), process, "start", ["start", LONG_JOB, 1, 0, 0, twist])

    def inject(self, fault: str, node: Node) -> None:
        time.sleep(1 + self.random.random())
        until(f"{node.name} has open requests", lambda: self.provider.open[node.host] >= 2)
        if fault in ("drain", "join"):
            self.start_long_requests(fault)
        print(f"fetches: {time.strftime('%T', time.gmtime())} {fault} {node.name}", file=sys.stderr)
        with self.recorded(PERIODS.get(fault, "move"), node):
            getattr(self, fault)(node)
            self.await_cluster()
        self.counts["faults"][fault] += 1

    # ---- Secrets ----

    def write_secrets(self) -> None:
        self.secrets.append((secrets.token_hex(16), secrets.token_hex(16)))
        for name, value in zip(("bearer", "key"), self.secrets[-1]):
            (self.folder / "new").write_text(value + "\n")
            (self.folder / "new").replace(self.folder / name)

    def search(self, kind: str, where: object, data: bytes) -> None:
        """Finding the body of a request shows that the search can read the rows of fetches."""
        self.counts["searched"][f"{kind} with requests" if judge.contains(data, REQUEST_BODY) else kind] += 1
        if any(judge.contains(data, secret) for pair in self.secrets for secret in pair):
            self.violations.append(f"a secret is in the {kind} {where}")
        if judge.contains(data, judge.SIGNATURE):
            self.violations.append(f"the header of an attempt is in the {kind} {where}")

    def export(self) -> bytes:
        return run(self.args.mesh, "export", "--store", self.args.store)

    def search_store(self) -> None:
        self.search("dump", "of the store", run("pg_dump", self.args.store))
        self.search("export", "of the store", self.export())

    def search_files(self) -> None:
        """The write-ahead log also has the rows that were deleted between two dumps."""
        server = Path(parse_qs(urlsplit(self.args.store).query)["host"][0])
        for path in [*self.folder.glob("*.log"), server / "out"]:
            self.search("log", path, path.read_bytes())
        for path in (server / "data/pg_wal").glob("0*"):
            self.search("database file", path, path.read_bytes())

    def check_secrets(self) -> Iterator[str]:
        for name, sends in self.provider.sends.items():
            valid = self.secrets[self.acknowledged.get(name, 0):]
            if any(send.secrets[i] not in [pair[i] for pair in valid] for send in sends for i in range(2)):
                yield f"{name}: it was sent with a wrong or outdated secret"
        if all(send.secrets != self.secrets[-1] for sends in self.provider.sends.values() for send in sends):
            yield "the last secrets were never sent"

    # ---- The run ----

    def play_faults(self) -> None:
        for _ in range(1 if self.args.brief else 3):
            for fault in self.random.sample(FAULTS, len(FAULTS)):
                self.inject(fault, self.random.choice(self.nodes))

    def play_upgrade(self) -> None:
        """Processes move both ways."""
        first, second, third = self.nodes
        for fault, node in [("upgrade", first), ("drain", first), ("drain", second), ("kill", third),
                            ("upgrade", second), ("drain", second), ("upgrade", third)]:
            self.inject(fault, node)

    def play(self) -> None:
        self.nginx.start()
        for node in self.nodes:
            node.mesh = self.args.old[0] if self.args.old else node.mesh
            node.install(self.args.old[1:] if self.args.old else self.args.builds)
            node.start(self.nodes)
        self.await_cluster()
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(self.load)
            try:
                (self.play_upgrade if self.args.old else self.play_faults)()
                self.inject("kill_all", self.nodes[0])
            finally:
                self.quiet.set()
            load.result()
        try:
            until("no fetch is pending", lambda: not judge.read_export(self.export())[1], 2)
        except TimeoutError as error:
            self.violations.append(str(error))
        for node in self.nodes:
            node.end(SIGTERM)

    def write_history(self) -> None:
        lines = [*self.faults, *(f"{name} {send}" for name, sends in self.provider.sends.items() for send in sends)]
        (self.folder / "history.txt").write_text("".join(f"{line}\n" for line in lines))

    def check(self) -> None:
        self.write_history()
        export = self.export()
        (self.folder / "export.jsonl").write_bytes(export)
        fetches, unfinished = judge.read_export(export)
        self.search_store()
        self.search_files()
        self.violations += [f"this is left in the store: {record}" for record in unfinished]
        self.violations += judge.check_all(fetches, self.provider.sends, {*self.acknowledged})
        self.violations += [f"{name}: its acknowledged cancellation is not its last row" for name in self.cancelled
                            if name not in fetches or fetches[name].rows[-1] != ["cancel"]]
        self.violations += self.check_secrets()
        exits = [each for node in (*self.nodes, self.newcomer) for each in read_exits(node.log, node.host)]
        causes = Causes(self.faults, exits)
        self.violations += causes.check(fetches, self.provider.sends)
        self.counts.update(judge.count_fetches(fetches, self.provider.sends), causes=causes.counts)
        required = REQUIRED_IN_UPGRADE if self.args.old else REQUIRED
        self.violations += [f"{group}: `{kind}` has not occurred" for group, kinds in required.items() for kind in kinds
                            if self.counts[group][kind] == 0]


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--brief", action="store_true")
    parser.add_argument("--from", nargs=2, dest="old")
    parser.add_argument("mesh")
    parser.add_argument("builds", nargs=2)
    parser.add_argument("folder", type=lambda text: Path(text).resolve())
    parser.add_argument("store")
    args = parser.parse_args()
    args.folder.mkdir(parents=True, exist_ok=True)
    for log in args.folder.glob("*.log"):
        log.unlink()
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]  # the private network has no proxy
    enter_private_network()
    nginx = Nginx(args.folder)
    try:
        scenario = Scenario(args, nginx)
        scenario.play()
    finally:
        versions = nginx.remove()
    scenario.counts["nginx"] = versions
    scenario.check()
    for group, counts in scenario.counts.items():
        print(f"fetches: {group}: " + ", ".join(f"{kind}: {count}" for kind, count in sorted((+counts).items())))
    for violation in scenario.violations[:20]:
        print(f"fetches: {violation}")
    verdict = "FAILED " if scenario.violations else "ok     "
    print(f"{verdict} fetches: {len(scenario.violations)} violations with MESH_TEST_SEED={scenario.seed}")
    return 1 if scenario.violations else 0


if __name__ == "__main__":
    sys.exit(main())
