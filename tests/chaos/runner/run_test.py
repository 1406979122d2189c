"""Tests the runner of `make chaos` with small jobs. Their order is forced by named pipes, not by time."""
import contextlib
import io
import os
import tempfile
import unittest
from pathlib import Path

import schedule
from job import Job
from run import read_journal, run, with_builds

ROOT = Path(__file__).resolve().parents[3]
INTERRUPT = f"[ -e interrupted ] || {{ : >interrupted; echo $$ >pid; kill -TERM {os.getpid()}; exec sleep 100; }}"


class RunTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        schedule.DEADLINE_S = schedule.IDLE_DEADLINE_S = 100

    def play(self, jobs: list[Job], inputs: str = "sources") -> int:
        with contextlib.redirect_stdout(io.StringIO()) as output:
            status = run(jobs, inputs, Path.cwd() / "out", ROOT / "scripts/test/reap.sh", cores=1)
        self.output = output.getvalue()
        return status

    def outcomes(self) -> dict[str, str]:
        return {result.name: result.outcome for result in read_journal(Path("out/results.json"))}

    def starts_at_once(self, jobs: list[Job]) -> list[str]:
        plan = schedule.Schedule(jobs, Path.cwd(), ROOT / "scripts/test/reap.sh", cores=1)
        for _ in plan.results():
            plan.interrupt()
        return [job.name for job in jobs if job not in plan.waiting]

    def test_jobs_run_side_by_side(self) -> None:
        os.mkfifo("pipe")
        self.assertEqual(self.play([Job("writer", "echo >pipe", 50), Job("reader", "cat pipe", 50)]), 0)

    def test_loads_locks_and_builds_hold_jobs_back(self) -> None:
        lock = frozenset(["lock"])
        jobs = [Job("build.a", "true"), Job("second_idle", "true"), Job("built", "true", 10, needs=("build.a",)),
                Job("locks", "true", 60, locks=lock), Job("locked", "true", 10, locks=lock), Job("light", "true", 20),
                Job("heavy", "true", 50), Job("behind", "true", 10)]
        self.assertEqual(self.starts_at_once(jobs), ["build.a", "locks", "light"])

    def test_a_job_larger_than_the_machine_runs_alone(self) -> None:
        self.assertEqual(self.starts_at_once([Job("huge", "true", 400), Job("light", "true", 1)]), ["huge"])

    def test_a_job_without_a_load_has_idle_priority(self) -> None:
        self.assertEqual(self.play([Job("idle", "chrt --pid $$ | grep SCHED_IDLE")]), 0)

    def test_a_failure_keeps_its_evidence_through_later_runs(self) -> None:
        jobs = [Job("flaky", 'echo said; [ -e once ] || { echo clue | tee once >"$MESH_TEST_EVIDENCE/log"; false; }')]
        self.assertEqual(self.play(jobs), 1)
        self.assertIn("    said", self.output)
        self.assertEqual(self.play(jobs), 0)
        self.assertEqual([log.read_text() for log in Path("out/failed").glob("*flaky*/log")], ["clue\n"])

    def test_a_failed_script_keeps_its_temporary_files(self) -> None:
        script = f'set -- mesh; . "{ROOT}/tests/support/lib.sh"; : >"$dir/node.log"; fail on purpose'
        self.assertEqual(self.play([Job("script", script, 50)]), 1)
        self.assertEqual(len(list(Path("out/failed").glob("*/*/node.log"))), 1)

    def test_a_failed_build_fails_only_the_jobs_that_need_it(self) -> None:
        jobs = [Job("build.a", "false"), Job("needy", ": >ran", needs=("build.a",)), Job("free", "true")]
        self.assertEqual(self.play(jobs), 1)
        self.assertEqual(self.outcomes(), {"build.a": "failed", "needy": "failed", "free": "passed"})
        self.assertFalse(Path("ran").exists())

    def test_a_skipped_job_is_listed_with_its_reason(self) -> None:
        self.assertEqual(self.play([Job("rooted", "echo skipped: no root; exit 77")]), 0)
        self.assertIn("rooted: skipped: no root", self.output)
        self.assertIn("0 passed, 0 failed, 1 skipped", self.output)

    def test_a_job_that_hangs_fails(self) -> None:
        schedule.DEADLINE_S = 1
        self.assertEqual(self.play([Job("hangs", "exec sleep 100", 50)]), 1)

    def test_an_interrupted_run_continues_and_keeps_its_failures(self) -> None:
        jobs = [Job("build.a", "echo build >>ran", 100), Job("good", "echo good >>ran", 100),
                Job("bad", "echo bad >>ran; false", 100), Job("cut", f"{INTERRUPT}; echo cut >>ran", 100, ("build.a",))]
        self.assertEqual(self.play(jobs), 130)
        self.assertRaises(ProcessLookupError, os.kill, int(Path("pid").read_text()), 0)
        self.assertEqual(self.play(jobs), 1)
        self.assertEqual(Path("ran").read_text().split(), ["build", "good", "bad", "build", "cut"])
        self.assertEqual(self.outcomes(), {"build.a": "passed", "good": "passed", "bad": "failed", "cut": "passed"})
        self.assertEqual(len(list(Path("out/interrupted").glob("*cut*/output.log"))), 1)

    def test_changed_inputs_start_afresh(self) -> None:
        jobs = [Job("good", "echo good >>ran", 100), Job("cut", INTERRUPT, 100)]
        self.assertEqual(self.play(jobs), 130)
        self.assertEqual(self.play(jobs, "other sources"), 0)
        self.assertEqual(Path("ran").read_text().split(), ["good", "good"])

    def test_a_name_selects_whole_parts_with_their_builds(self) -> None:
        jobs = [Job("build.a", ""), Job("build.b", ""), Job("a.kill", "", needs=("build.a",)), Job("a.kill_many", "")]
        self.assertEqual(with_builds([job for job in jobs if job.is_named("kill")], jobs), [jobs[0], jobs[2]])


if __name__ == "__main__":
    unittest.main()
