"""Starts the set-ups that the project teaches, and checks the promise in survey.py for each.

    main.py TREE BUILD [GROUP | SET-UP]…

Without a name, it runs all. LONG_TESTS=1 adds the slow ones to a group. Each set-up has namespaces of its own, in which
all its processes end with it. The exit code is 77 if those cannot be made. PYTHONPATH must contain tests/support/net.
"""
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import census
from hosts import ENVIRONMENT
from machines import run
from manual import Manual
from setups.setup import Setup
from world import World

ISOLATED = ["setpriv", "--pdeathsig=KILL", "--clear-groups", "unshare", "--mount", "--pid", "--fork", "--kill-child",
            "--mount-proc"]
TRIAL = """mount -t tmpfs trial /mnt && cd /mnt && mkdir upper work root
    mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work trial root && test -x root/usr/bin/env"""
SIDE_BY_SIDE = 2  # a set-up mostly waits
LOG_LINES = 6


def play(setup: Setup, manual: Manual, build: Path, folder: Path) -> int:
    """Runs in the set-up's namespaces."""
    os.umask(0o022)
    run("mount", "-t", "tmpfs", "hosts", folder)
    world = World(manual, build, folder)
    try:
        setup.play(world)
        return int(bool(world.exposures))
    except Exception:
        logs = [*folder.glob("*/*.log"), *folder.glob("*/written/tmp/runner/blocks/*.stderr")]
        for log in sorted(logs, key=os.path.getmtime):
            for line in log.read_text(errors="replace").splitlines()[-LOG_LINES:]:
                print(f"{log.name}: {line[:300]}")
        traceback.print_exc(file=sys.stdout)
        return 1
    finally:
        print(*(f"EXPOSED: {exposure}\n" for exposure in world.exposures), sep="", end="")


def isolate(setup: Setup, tree: Path, build: Path) -> bool:
    """Prints the outcome of a set-up, and returns whether it has passed."""
    path = ENVIRONMENT["PATH"].replace("/opt/tree", str(tree)).replace("/usr/local/bin:", "")
    missing = [program for program in setup.needs.split() if not shutil.which(program, path=path)]
    if missing:
        print(f"skipped: {setup.name} needs {missing[0]}", flush=True)
        return True
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as folder:
        again = [sys.executable, "-B", __file__, str(tree), str(build), "--in", folder, setup.name]
        done = subprocess.run([*ISOLATED, *again], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    details = "".join(f"    {line}\n" for line in done.stdout.splitlines())
    outcome = "FAILED" if done.returncode else "ok"
    print(f"{outcome}: {setup.name} ({time.monotonic() - began:.1f} s)\n{details}", end="", flush=True)
    return done.returncode == 0


def main(tree: Path, build: Path, names: list[str]) -> int:
    manual = Manual(tree)
    groups = census.groups(manual)
    setups = {setup.name: setup for group in groups.values() for setup in group}
    if names[:1] == ["--in"]:
        return play(setups[names[2]], manual, build, Path(names[1]))
    gaps = census.gaps(manual)
    if gaps:
        print(*gaps, sep="\n")
    if subprocess.run([*ISOLATED, "--net", "sh", "-ec", TRIAL], capture_output=True).returncode != 0:
        print("skipped: the hosts need root, namespaces and overlayfs")
        return 1 if gaps else 77
    long = os.environ.get("LONG_TESTS") == "1"
    chosen: list[Setup] = []
    for name in names or groups:
        chosen += [setup for setup in groups[name] if long or not setup.long] if name in groups else [setups[name]]
    with ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
        passed = list(pool.map(lambda setup: isolate(setup, tree, build), chosen))
    return int(bool(gaps) or not all(passed))


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]).resolve(), sys.argv[3:]))
