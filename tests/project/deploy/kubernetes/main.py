"""Runs the scenarios on the cluster of cluster.sh: first the unchanged manifest, then all others side by side, each for
a StatefulSet and for a Deployment.

    main.py REGEX    selects by name, such as deployment-bad-image; an empty one selects all
"""
import re
import sys
import time
import traceback
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import scenarios
from checks import Failure
from installation import Installation

AT_ONCE = 8
REQUIRED = {scenarios.TERMINATIONS: 30, scenarios.STARTS: 10}  # of a run of all scenarios


class Run(NamedTuple):
    kind: str
    scenario: Callable[[Installation], None]

    @property
    def name(self) -> str:
        return f"{self.kind}-{self.scenario.__name__.replace('_', '-')}"

    def play(self) -> Counter[str] | None:
        """Returns what the scenario has shown, or None if it has failed."""
        began = time.monotonic()
        site = Installation(self.name, self.kind)
        try:
            self.scenario(site)
            site.say(f"passed in {time.monotonic() - began:.0f} s")
            return site.counts
        except Exception as error:
            site.say(f"FAIL: {error if isinstance(error, Failure) else traceback.format_exc()}")
            (site.folder / "failure.log").write_text(traceback.format_exc())
            site.attempt("get", "pods,endpointslices,events", "--output=wide")
            return None
        finally:
            site.remove()


def main(pattern: str) -> str | None:
    """Returns a complaint, if there is one."""
    first = Run("statefulset", scenarios.shipped)
    others = [Run(kind, scenario) for scenario in scenarios.SIDE_BY_SIDE for kind in ("statefulset", "deployment")]
    selected = [run for run in [first, *others] if re.search(pattern, run.name)]
    if not selected:
        return f"SCENARIOS matches none of: {' '.join(run.name for run in [first, *others])}"
    if first in selected and first.play() is None:
        return "FAIL: the unchanged manifest does not work"

    others = [run for run in others if run in selected]
    with ThreadPoolExecutor(AT_ONCE) as pool:
        results = dict(zip(others, pool.map(Run.play, others)))
    counts = sum(filter(None, results.values()), Counter[str]())
    for what, count in sorted(counts.items()):
        print(f"{count:7} {what}")
    faults = [run.name for run, result in results.items() if result is None]
    faults += [f"fewer than {least} {what}" for what, least in REQUIRED.items() if not pattern and counts[what] < least]
    return f"FAIL: {', '.join(faults)}" if faults else None


sys.exit(main(sys.argv[1]))
