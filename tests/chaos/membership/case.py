"""Plays one case, as the first process of new mount and PID namespaces. Its exit ends all that it has started.

    case.py WAY.FAULT SEED SLACK_S KIT LOGS

It prints the story of the case, and writes the file `verdict` beside the logs.
"""
import contextlib
import os
import random
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

from cluster import Cluster, Kit, Site, Violation
from faults import FAULTS, Fault, Stage
from oracle import Oracle
from restraint import SCENARIOS
from surroundings import Unavailable
from ways import WAYS, Way

PASSED, FAILED, DISTURBED, SKIPPED = 0, 1, 75, 77
STALL_S = 0.5
NICENESS = -10  # a case needs little CPU time, but needs it punctually


class StallMeter:
    """Measures the longest time that this process was not scheduled. The nodes have the same priority."""

    def __init__(self) -> None:
        self.longest_s = 0.0
        threading.Thread(target=self.measure, daemon=True).start()

    def measure(self) -> None:
        while True:
            due = time.monotonic() + 0.1
            time.sleep(0.1)
            self.longest_s = max(self.longest_s, time.monotonic() - due)


def play_fault(site: Site, way: Way, fault: Fault) -> None:
    cluster = Cluster(site, way)
    fault.equip(cluster)
    cluster.start()
    oracle = Oracle(cluster)
    oracle.start_calls()
    stage = Stage(oracle)
    with stage.conditions:
        oracle.judge(fault.play(stage))


def play(name: str, seed: str, slack_s: int, kit: Kit, logs: Path) -> tuple[int, str]:
    way, event = name.split(".")
    files = Path(tempfile.mkdtemp(dir=kit.folder))
    files.chmod(0o755)
    try:
        site = Site(kit, files, logs, random.Random(f"{name} {seed}"), slack_s)
        stalls = StallMeter()
        if event in FAULTS:
            play_fault(site, WAYS[way], FAULTS[event])
        else:
            SCENARIOS[event].play(site, WAYS[way])
    except Unavailable as reason:
        return SKIPPED, str(reason)
    except Violation as violation:
        if stalls.longest_s >= STALL_S:
            site.disturbances.append(f"a stall of {stalls.longest_s:.1f} s")
        if site.disturbances:
            return DISTURBED, f"{violation} (after {' and '.join(site.disturbances)})"
        return FAILED, str(violation)
    return PASSED, "passed"


def main() -> None:
    name, seed, slack_s, kit, logs = sys.argv[1:]
    os.umask(0o022)
    os.setsid()  # Linux shares the processor equally among sessions
    with contextlib.suppress(PermissionError, FileNotFoundError):
        os.nice(NICENESS)
        Path("/proc/self/autogroup").write_text(str(NICENESS))  # otherwise it would count only within the session
    try:
        code, verdict = play(name, seed, int(slack_s), Kit(Path(kit)), Path(logs))
    except Exception as error:
        traceback.print_exc()
        code, verdict = FAILED, f"the test itself has failed: {error!r}"
    Path(logs, "verdict").write_text(verdict)
    os._exit(code)  # without waiting for threads


if __name__ == "__main__":
    main()
