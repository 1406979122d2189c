"""One run of a list of jobs: its journal, which lets it continue after an interruption, and its report."""
import hashlib
import json
import re
import signal
import sys
import time
from dataclasses import asdict
from pathlib import Path

from job import Job, Result
from schedule import Schedule

EXCERPT_LINES = 25
NOTICES = re.compile("skipped: |Left behind by |the machine stood still")  # shown even if their job has passed


def with_builds(chosen: list[Job], jobs: list[Job]) -> list[Job]:
    """Returns the chosen jobs and the builds that they need, in the order of `jobs`."""
    names = {name for job in chosen for name in (job.name, *job.needs)}
    return [job for job in jobs if job.name in names]


def read_journal(path: Path) -> list[Result]:
    return [Result(**fields) for fields in json.loads(path.read_text())] if path.exists() else []


def write_journal(path: Path, results: list[Result]) -> None:
    draft = path.with_suffix(".new")
    draft.write_text("[\n" + ",\n".join(json.dumps(asdict(result)) for result in results) + "\n]\n")
    draft.replace(path)


def output_of(result: Result) -> list[str]:
    log = Path(result.folder) / "output.log"
    return log.read_text(errors="replace").splitlines() if log.exists() else []


def print_result(result: Result, count: int, total: int) -> None:
    print(f"[{count}/{total}] {result.name} {result.outcome} in {result.wall_s:.0f} s (CPU {result.cpu_s:.0f} s)")
    if result.outcome == "failed":
        for line in output_of(result)[-EXCERPT_LINES:]:
            print(f"    {line}")
    sys.stdout.flush()


def print_summary(results: list[Result], minutes: float) -> None:
    print()
    for result in results:
        for line in dict.fromkeys(filter(NOTICES.search, output_of(result))):
            print(f"{result.name}: {line}")
    for result in results:
        if result.outcome == "failed":
            print(f"FAILED {result.name}: see {result.folder}")
    outcomes = [result.outcome for result in results]
    counts = ", ".join(f"{outcomes.count(outcome)} {outcome}" for outcome in ("passed", "failed", "skipped"))
    print(f"{counts} in {minutes:.0f} min")


def run(jobs: list[Job], inputs: str, folder: Path, reaper: Path, cores: int) -> int:
    """Runs the jobs and returns the exit status. An interrupted run of the same jobs and `inputs` is continued, and
    its failures still count: a repeat must not hide one."""
    folder.mkdir(parents=True, exist_ok=True)
    key = hashlib.sha256(json.dumps([inputs, [(job.name, job.command) for job in jobs]]).encode()).hexdigest()
    journal = folder / f"unfinished-{key[:16]}.json"
    results = read_journal(journal)
    if results:
        print(f"Continuing an interrupted run. To start afresh, remove {journal}")
    done = {result.name for result in results}
    left = with_builds([job for job in jobs if job.name not in done], jobs)  # a build may have been removed since
    repeated = {job.name for job in left}
    results = [result for result in results if result.name not in repeated or result.outcome == "failed"]
    total = len(results) + len(left)

    start = time.monotonic()
    schedule = Schedule(left, folder, reaper, cores)
    signal.signal(signal.SIGINT, schedule.interrupt)
    signal.signal(signal.SIGTERM, schedule.interrupt)
    for result in schedule.results():
        results.append(result)
        write_journal(journal, results)
        print_result(result, len(results), total)
    if schedule.is_interrupted:
        print(f"Interrupted after {len(results)} of {total} jobs. The same command continues.")
        return 130
    journal.replace(folder / "results.json")
    print_summary(results, (time.monotonic() - start) / 60)
    return int(any(result.outcome == "failed" for result in results))
