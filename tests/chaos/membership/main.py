"""The scenario `membership`: every way of discovery (ways.py) meets every fault that applies to it (faults.py), and
one property (oracle.py) judges them all. restraint.py has further cases.

Cases are named WAY.FAULT, and run side by side. FOLDER keeps the story and the logs of each one that has failed.
The exit code is 77 if namespaces cannot be made. PYTHONPATH must contain tests/support/net.
"""
import argparse
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from case import DISTURBED, FAILED, PASSED, SKIPPED
from cluster import TOKEN, Kit
from database import NOBODY, make_template
from faults import FAULTS
from machines import run
from restraint import SCENARIOS
from ways import WAYS

UNTIMED_SLACK_S = 30
CASE_DEADLINE_S = 300
ATTEMPTS = 3
START_EVERY_S = 0.5  # cases that start together would compete for the processor
ISOLATED = ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--ipc", "--pid", "--mount-proc", "--kill-child"]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cases", default="", metavar="REGEX", help="plays only the cases whose names match")
    parser.add_argument("--except", dest="omitted", default="^$", metavar="REGEX", help="omits those that match")
    parser.add_argument("--sample", type=int, metavar="N", help="plays N of them, chosen by the seed")
    parser.add_argument("--first", default="^$", metavar="REGEX", help="a sample prefers the cases that match")
    parser.add_argument("--seed", type=int, default=int(os.environ.get("MESH_TEST_SEED") or 0))
    parser.add_argument("--parallel", type=int, default=20, metavar="N")
    parser.add_argument("--untimed", action="store_true", help=f"adds {UNTIMED_SLACK_S} s to each deadline")
    parser.add_argument("--old", nargs=2, metavar=("MESH", "MODULE"),
                        help="adds two nodes of the previous release, and a BEAM node")
    parser.add_argument("--keep", action="store_true", help="also keeps the logs of the cases that pass")
    parser.add_argument("mesh")
    parser.add_argument("module", help="modules/witness.c")
    parser.add_argument("folder", type=lambda text: Path(text).resolve())
    return parser.parse_args()


def list_cases(is_mixed: bool) -> list[tuple[str, str]]:
    """Returns pairs of a way and a fault. Nodes of the previous release do not find their peers in a database."""
    cases = [(way.name, name) for name, fault in FAULTS.items() for way in WAYS.values()
             if fault.applies(way) and not (is_mixed and (way.has_database or not fault.suits_mixed))]
    return cases + [(way, name) for name, scenario in SCENARIOS.items() for way in scenario.ways if not is_mixed]


def choose_cases(args: argparse.Namespace) -> list[str]:
    """A sample has each fault once before it has any twice, and spreads them evenly over the ways."""
    cases = [case for case in list_cases(bool(args.old))
             if re.search(args.cases, ".".join(case)) and not re.search(args.omitted, ".".join(case))]
    random.Random(args.seed).shuffle(cases)
    is_later = {case: not re.search(args.first, ".".join(case)) for case in cases}
    ways: Counter[str] = Counter()
    faults: Counter[str] = Counter()
    names: list[str] = []
    while cases and len(names) != args.sample:
        way, fault = min(cases, key=lambda case: (faults[case[1]], is_later[case], ways[case[0]]))
        cases.remove((way, fault))
        ways[way] += 1
        faults[fault] += 1
        names.append(f"{way}.{fault}")
    return names


def fill_kit(kit: Kit, args: argparse.Namespace) -> None:
    """The nodes run as `nobody`, unless that user cannot run the program."""
    kit.folder.chmod(0o755)
    for is_old, sources in (False, [args.mesh, args.module]), (True, args.old or []):
        for source, copy in zip(sources, [kit.mesh(is_old), kit.module(is_old)]):
            shutil.copy(source, copy)
            copy.chmod(0o755)
    make_template(kit.database)
    kit.token.touch(0o600)
    kit.token.write_text(TOKEN)
    try:
        os.chown(kit.token, NOBODY, NOBODY)
        run(*kit.as_user, kit.mesh(False), "--version")
    except (OSError, RuntimeError) as error:
        print(f"membership: the nodes run as root: {error}")
        os.chown(kit.token, 0, 0)


def attempt(name: str, args: argparse.Namespace, kit: Kit, logs: Path) -> tuple[int, str]:
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    command = [*ISOLATED, sys.executable, "-B", str(Path(__file__).with_name("case.py")), name, str(args.seed),
               str(UNTIMED_SLACK_S * args.untimed), str(kit.folder), str(logs)]
    environment = {key: value for key, value in os.environ.items() if not key.startswith("ERL_EPMD_")}
    try:
        with open(logs / "story.log", "wb") as story:
            code = subprocess.call(command, stdin=subprocess.DEVNULL, stdout=story, stderr=story, env=environment,
                                   timeout=CASE_DEADLINE_S)
        return code, (logs / "verdict").read_text()
    except (subprocess.TimeoutExpired, FileNotFoundError):
        return FAILED, "the case has ended without a verdict"


def play(name: str, args: argparse.Namespace, kit: Kit) -> int:
    """Repeats a case that has failed on a machine that was demonstrably too busy."""
    for number in range(ATTEMPTS):
        logs = args.folder / (f"{name}.{number + 1}" if number else name)
        code, verdict = attempt(name, args, kit, logs)
        if code != DISTURBED or number + 1 == ATTEMPTS:
            break
        print(f"repeats membership: {name}: {verdict}\n", end="", flush=True)
    if code in (PASSED, SKIPPED) and not args.keep:
        shutil.rmtree(logs)
    line = {PASSED: f"ok      membership: {name}", SKIPPED: f"skipped membership: {name}: {verdict}"}.get(
        code, f"FAILED  membership: {name}: {verdict}; see {logs}")
    print(f"{line}\n", end="", flush=True)
    return code


def main() -> int:
    args = parse_arguments()
    names = choose_cases(args)
    if not names:
        sys.exit("membership: no case matches")
    try:
        run(*ISOLATED, "sh", "-ec", "ip link add switch type bridge; ip link add type veth; nft add table inet chaos")
    except (OSError, RuntimeError) as error:
        print(f"skipped membership: cannot make namespaces, which needs root: {error}")
        return SKIPPED
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(args.parallel) as pool:
        kit = Kit(Path(folder))
        fill_kit(kit, args)
        plays = []
        try:
            for name in names:
                plays.append(pool.submit(play, name, args, kit))
                time.sleep(START_EVERY_S)
            codes = [each.result() for each in plays]
        finally:
            pool.shutdown(cancel_futures=True)
    failed = sorted(name for name, code in zip(names, codes) if code not in (PASSED, SKIPPED))
    print(f"membership: {codes.count(PASSED)} passed, {codes.count(SKIPPED)} skipped and {len(failed)} failed "
          f"in {time.monotonic() - began:.0f} s")
    for name in failed:
        print(f"  --seed {args.seed} --cases '^{name}$'")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
