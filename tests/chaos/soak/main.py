"""The soak test: three nodes on PostgreSQL serve ever new ids and peers, and must stop growing.

    main.py DURATION MESH FIRST_BUILD SECOND_BUILD FOLDER POSTGRESQL_URL

DURATION is a number with the unit s, m or h. PYTHONPATH must contain tests/support/net. docs/internals/chaos.md has
the load and the verdict.
"""
import argparse
import json
import os
import re
import secrets
import sys
import threading
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path
from signal import SIGTERM
from urllib.parse import parse_qs, urlsplit

import growth
from churn import Churn, complaints
from load import Load, Violation
from machines import Node, enter_private_network, launch, run, until

# Resident memory rises for some thousand peers after the bounds are reached, until each arena of malloc has had its peak.
SHORTEST_RUN_S = 3600
SAMPLE_S = 7  # shares no period with the peers
REPORT_EVERY = 43  # samples, which is five minutes
WHOLE_CHATS = 0.95  # the least share of chats without a lost join
RETRIES = 0.01  # the most for each operation
SETTLE_S = 300  # for the last reminders, posts and keys


def parse_duration(text: str) -> int:
    found = re.fullmatch(r"(\d+)([smh])", text)
    seconds = int(found[1]) * {"s": 1, "m": 60, "h": 3600}[found[2]] if found else 0
    if seconds < 120:
        raise argparse.ArgumentTypeError(f"`{text}` is not a duration of two minutes or more, such as 90m or 2h")
    return seconds


def cpu_s(pid: int | str, with_children: bool = False) -> float:
    """The children count once they have been waited for."""
    ticks = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[11:15 if with_children else 13]
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


def measure_node(node: Node) -> growth.Sample:
    """The memory excludes mapped files, which the kernel may drop at any time, but not the copies of modules."""
    node.assert_running()
    assert node.process is not None
    pid = node.process.pid
    status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return {"memory": sum(int(status[field].split()[0]) for field in ("RssAnon", "RssShmem", "VmSwap")) * 1024,
            "descriptors": len(os.listdir(f"/proc/{pid}/fd")), "threads": int(status["Threads"]), "cpu": cpu_s(pid)}


class Soak:
    def __init__(self, args: argparse.Namespace) -> None:
        self.args = args
        self.seed = int(os.environ.get("MESH_TEST_SEED") or 0)
        token = secrets.token_hex(16)
        (args.folder / "token").touch(0o600)
        (args.folder / "token").write_text(token)
        common = [f"--http-token-file={args.folder}/token", "--log-format=json", f"--store={args.store}"]
        serving = [*common, "--capability=shop", "--reloadable"]
        *self.nodes, self.worker = [Node(index, args.mesh, args.folder, serving, token) for index in range(4)]
        self.guest = Node(4, args.mesh, args.folder, common, token)
        self.quiet = threading.Event()
        self.load = Load(self.nodes, self.seed)
        self.churn = Churn(self.nodes, args.builds, self.quiet)
        self.samples: list[growth.Sample] = []
        self.unreached: list[str] = []  # the bounds that the first half has not reached

    def start_epmd(self, node: Node) -> None:
        """A node would start one as a daemon, which outlives the run."""
        launch(self.args.folder / "epmd.log", *node.enter, self.args.mesh, "epmd")
        until("epmd listens", lambda: run(*node.enter, "ss", "-Hlt", "sport = 4369"))

    # ---- Measurements ----

    def query(self, statement: str) -> list[list[str]]:
        return [line.split("|") for line in run("psql", "-XAtc", statement, self.args.store).decode().splitlines()]

    def count_rows(self) -> dict[str, int]:
        tables = [name for name, in self.query("SELECT tablename FROM pg_tables WHERE tablename LIKE 'mesh%'")]
        counts = self.query(" UNION ALL ".join(f"SELECT '{name}', count(*) FROM {name}" for name in sorted(tables)))
        rows = {name: int(count) for name, count in counts}
        rows["mesh_writers"] -= self.churn.counts["worker died"]  # the fence of a killed node stays for a year
        return rows

    def database_cpu_s(self) -> float:
        folder = Path(parse_qs(urlsplit(self.args.store).query)["host"][0])
        server = (folder / "data/postmaster.pid").read_text().split()[0]
        total = cpu_s(server, with_children=True)
        for child in Path(f"/proc/{server}/task/{server}/children").read_text().split():
            with suppress(OSError):  # it has just ended, and counts in the next sample
                total += cpu_s(child)
        return total

    def measure(self) -> growth.Sample:
        sample = {"operations": self.load.operations(), growth.CONTROL: cpu_s("self"),
                  "database cpu": self.database_cpu_s()}
        for node in self.nodes:
            sample |= {f"n{node.index} {kind}": value for kind, value in measure_node(node).items()}
        return sample | {f"{table} rows": count for table, count in self.count_rows().items()}

    def watch(self) -> None:
        with (self.args.folder / "samples.jsonl").open("w", buffering=1) as record:
            for number in self.churn.paced(SAMPLE_S):
                self.samples.append(sample := self.measure())
                print(json.dumps(sample), file=record)
                if number * SAMPLE_S <= self.args.duration / 2:
                    self.unreached = self.churn.unreached()
                if number % REPORT_EVERY == 0:
                    megabytes = ", ".join(f"{sample[f'n{node.index} memory'] / 1e6:.1f}" for node in self.nodes)
                    print(f"soak: minute {number * SAMPLE_S // 60}: {sample['operations']} operations; {megabytes} MB",
                          flush=True)

    # ---- Verdicts ----

    def leftovers(self) -> list[str]:
        """Returns the records that belong neither to the state nor to the table of a till."""
        records = map(json.loads, run(self.args.mesh, "export", "--store", self.args.store).splitlines()[1:-1])
        return [json.dumps(record) for record in records
                if record["module"] != "Till" or record["kind"] not in ("state", "table_row")]

    def check_counts(self) -> list[str]:
        with suppress(TimeoutError):
            until("only the tills are left", lambda: not self.leftovers(), 5, SETTLE_S)
        wrong = self.load.differences() + [f"this is left in the store: {record}" for record in self.leftovers()]
        if self.load.counts["whole chat"] < WHOLE_CHATS * self.load.counts["chat"]:
            wrong.append("too many joins were lost")
        if self.load.counts["retry"] > RETRIES * self.load.operations():
            wrong.append("too many calls were retried")
        for node in self.nodes:
            node.end(SIGTERM)
            wrong += complaints(node)
        return wrong + self.churn.complaints

    def check_growth(self) -> list[str]:
        trends = growth.trends(self.samples)
        print(f"soak: {'':44}{'third quarter':>15}{'last quarter':>15}")
        for trend in trends:
            print(f"soak: {trend.name:44}{trend.before:15,.0f}{trend.after:15,.0f}")
        if self.args.duration < SHORTEST_RUN_S:
            print(f"soak: growth is not judged, since that needs a run of {SHORTEST_RUN_S // 60} minutes")
            return []
        return ([f"the first half has not reached the bound of `{kind}`" for kind in self.unreached] +
                [f"this still grows: {trend.name}" for trend in trends if trend.grows])

    def play(self) -> list[str]:
        """Returns the violations. One in the load or the churn ends the run at once."""
        for node in (*self.nodes, self.worker, self.guest):
            node.install(self.args.builds)
            node.log.write_text("")
            self.start_epmd(node)
        for node in self.nodes:
            node.start(self.nodes)
        self.churn.await_ring(len(self.nodes))
        with ThreadPoolExecutor(5) as pool:
            parts = [pool.submit(self.load.run, self.quiet), pool.submit(self.watch), pool.submit(self.churn.reloads),
                     pool.submit(self.churn.guests, self.guest), pool.submit(self.churn.workers, self.worker)]
            try:
                wait(parts, self.args.duration, FIRST_EXCEPTION)
            finally:
                self.quiet.set()
        for part in parts:
            part.result()
        return self.check_growth() + self.check_counts()


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("duration", type=parse_duration)
    parser.add_argument("mesh")
    parser.add_argument("builds", nargs=2)
    parser.add_argument("folder", type=lambda text: Path(text).resolve())
    parser.add_argument("store")
    args = parser.parse_args()
    args.folder.mkdir(parents=True, exist_ok=True)
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]  # the private network has no proxy
    enter_private_network()
    soak = Soak(args)
    try:
        violations = soak.play()
    except (Violation, TimeoutError) as error:
        violations = [str(error)]
    counts = soak.load.counts + soak.churn.counts
    print("soak: " + ", ".join(f"{kind}: {count}" for kind, count in sorted(counts.items())))
    for violation in violations[:20]:
        print(f"soak: {violation}")
    verdict = "FAILED " if violations else "ok     "
    print(f"{verdict} soak: {len(violations)} violations with MESH_TEST_SEED={soak.seed}; see {args.folder}")
    return 1 if violations else 0


if __name__ == "__main__":
    sys.exit(main())
