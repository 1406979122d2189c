"""Runs the scenarios and the long tests of `make chaos`. scripts/test/chaos.sh prepares and calls this program."""
import argparse
import os
import re
import subprocess
import sys
from pathlib import Path

from long_tests import long_test_jobs, preset_builds
from run import run, with_builds
from scenarios import release_builds, scenario_jobs

CORES_MAX = 8  # beyond it, memory and the disk would be the limit


def inputs() -> str:
    """Returns what decides the jobs' results, apart from their commands."""
    settings = sorted(item for item in os.environ.items() if item[0].startswith(("MESH_", "SEED", "ERL_LIBS")))
    return subprocess.check_output(["scripts/test/fingerprint.sh"], text=True) + repr([os.geteuid(), settings])


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/test/chaos.sh")
    parser.add_argument("names", nargs="*", metavar="NAME", help="a job, or a part of its name between dots")
    parser.add_argument("--brief", action="store_true", help="plays the short form of the scenarios, and no test")
    parser.add_argument("--untimed", action="store_true", help="omits the scenarios' checks of time")
    args = parser.parse_intermixed_args()

    jobs = scenario_jobs(args.brief, args.untimed) + ([] if args.brief else long_test_jobs())
    for name in args.names:
        if not any(job.is_named(name) for job in jobs):
            parser.error(f"no scenario or long test is named {name}")
    if args.names:
        jobs = [job for job in jobs if any(map(job.is_named, args.names))]
    jobs = [job for job in jobs if re.search(os.environ.get("TESTS", ""), job.name)]
    if not jobs:
        parser.error("TESTS matches no scenario or long test")
    jobs = with_builds(jobs, preset_builds() + release_builds() + jobs)
    cores = int(os.environ.get("JOBS") or len(os.sched_getaffinity(0)))
    return run(jobs, inputs(), Path.cwd() / "build/chaos", Path("scripts/test/reap.sh"), min(cores, CORES_MAX))


if __name__ == "__main__":
    sys.exit(main())
