"""Runs jobs side by side, in the order of their list as far as their builds, locks and loads allow."""
import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from job import Job, Result

DEADLINE_S = 1800  # for a job that hangs
IDLE_DEADLINE_S = 7200  # a job at idle priority may wait long for the processor
OUTCOMES = {0: "passed", 77: "skipped"}


class Schedule:
    def __init__(self, jobs: list[Job], folder: Path, reaper: Path, cores: int) -> None:
        self.waiting = list(jobs)
        self.folder, self.reaper, self.cores = folder, reaper, cores
        self.running: dict[int, tuple[Job, subprocess.Popen[bytes], float]] = {}
        self.outcomes: dict[str, str] = {}
        self.is_interrupted = False

    def results(self) -> Iterator[Result]:
        """Runs the jobs, and yields the result of each when it ends. Interrupted jobs get none."""
        while self.running or self.waiting:
            self.start_from([job for job in self.waiting if job.load > 0])
            self.start_from([job for job in self.waiting if job.load == 0])
            if self.is_interrupted:
                break
            assert self.running, f"{self.waiting[0].name} needs a build that is not listed"
            pid, status, usage = os.wait4(-1, 0)
            job, process, start = self.running.pop(pid)
            process.returncode = os.waitstatus_to_exitcode(status)
            if not self.is_interrupted:
                yield self.finish(job, process.returncode, time.monotonic() - start, usage.ru_utime + usage.ru_stime)
        for _, process, _ in self.running.values():
            process.terminate()
            process.wait()  # the reaper bounds this wait

    def interrupt(self, *_: object) -> None:
        """Ends the running jobs, and starts no further one. It is a signal handler."""
        self.is_interrupted = True
        for pid in self.running:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)

    def start_from(self, queue: list[Job]) -> None:
        """A job that waits for room is not overtaken, since smaller ones would starve it."""
        for job in queue:
            others = [other for other, _, _ in self.running.values()]
            is_built = all(name in self.outcomes for name in job.needs)
            if not is_built or any(job.locks & other.locks for other in others):
                continue
            if self.is_interrupted or not self.has_room(job, others):
                return
            self.waiting.remove(job)
            self.start(job)

    def has_room(self, job: Job, others: list[Job]) -> bool:
        if job.load == 0:
            return sum(other.load == 0 for other in others) < self.cores
        reserved = sum(other.load for other in others)
        return reserved == 0 or reserved + job.load <= 100 * self.cores

    def command_of(self, job: Job) -> str:
        for name in job.needs:
            if self.outcomes[name] == "failed":
                return f"echo 'not run: {name} has failed'; exit 1"
        return job.command

    def start(self, job: Job) -> None:
        folder = self.folder / "jobs" / job.name
        if (folder / "running").exists():  # it may have been interrupted because it hung
            self.keep_evidence(folder, "interrupted")
        elif folder.exists():
            shutil.rmtree(folder)
        folder.mkdir(parents=True)
        (folder / "running").touch()
        priority = [str(Path(__file__).with_name("idle.sh"))] if job.load == 0 else []
        deadline = ["timeout", "--verbose", "--kill-after=10", str(DEADLINE_S if job.load > 0 else IDLE_DEADLINE_S)]
        with open(folder / "output.log", "wb") as log:
            # Linux shares the processor equally among sessions, so a job with many threads does not starve another.
            process = subprocess.Popen(
                [str(self.reaper), *deadline, *priority, "sh", "-ec", self.command_of(job)],
                env=os.environ | {"MESH_TEST_NAME": job.name, "MESH_TEST_EVIDENCE": str(folder)},
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self.running[process.pid] = job, process, time.monotonic()

    def finish(self, job: Job, status: int, wall_s: float, cpu_s: float) -> Result:
        outcome = self.outcomes[job.name] = OUTCOMES.get(status, "failed")
        folder = self.folder / "jobs" / job.name
        (folder / "running").unlink()
        if outcome == "failed":
            folder = self.keep_evidence(folder, "failed")
        return Result(job.name, outcome, round(wall_s, 1), round(cpu_s, 1), str(folder))

    def keep_evidence(self, folder: Path, kind: str) -> Path:
        """Moves a job's folder to where no later run overwrites it."""
        kept = self.folder / kind
        kept.mkdir(exist_ok=True)
        return folder.replace(tempfile.mkdtemp(prefix=f"{time.strftime('%Y%m%d-%H%M%S')}-{folder.name}-", dir=kept))
