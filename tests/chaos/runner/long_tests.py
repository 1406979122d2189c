"""The tests labelled `long` or `slow` (tests/CMakeLists.txt) as jobs. Commands run in the repository's root."""
import json
import subprocess

from job import Job

PRESETS = {"release": "programs slow_tests", "asan": "slow_tests", "tsan": "slow_tests"}  # with their targets
TEST_LOAD = 50
# These take several minutes each. They start first, so that no core is idle at the end.
LONGEST = ("transfer_size", "store_postgres_faults", "store_postgres", "store_file", "seeds", "answered", "product",
           "store_crash", "subproject", "cron_times")


def tests_of(preset: str) -> list[Job]:
    listing = subprocess.check_output(
        ["ctest", "--test-dir", f"build/{preset}", "--show-only=json-v1", "--label-regex", "^(long|slow)$"])
    jobs = []
    for test in json.loads(listing)["tests"]:
        properties = {entry["name"]: entry["value"] for entry in test["properties"]}
        jobs.append(Job(test["name"], f"tests/chaos/runner/long_test.sh {test['name']}",
                        load=0 if "untimed" in properties["LABELS"] else TEST_LOAD, needs=(f"build.{preset}",),
                        locks=frozenset(properties.get("RESOURCE_LOCK", []))))
    assert jobs, f"build/{preset} lists no long or slow tests"
    return jobs


def preset_builds() -> list[Job]:
    return [Job(f"build.{preset}", f"TARGET='{PRESETS[preset]}' scripts/build.sh {preset}") for preset in PRESETS]


def long_test_jobs() -> list[Job]:
    # `make test-all` only configures the library as a subproject.
    subproject = Job("subproject", 'tests/project/install/within_test.sh "$PWD/build/within" build')
    jobs = [job for preset in PRESETS for job in tests_of(preset)] + [subproject]
    return sorted(jobs, key=lambda job: not any(map(job.is_named, LONGEST)))
