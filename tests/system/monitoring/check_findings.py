"""Checks that the kinds of findings, the alerts and the runbook agree.

check_findings.py KINDS ALERTS RUNBOOK
"""

import re
import sys
from pathlib import Path

KIND = re.compile(r'^KIND\(\w+, "([^"]*)", \w+, "[^"]*", "([^"]*)"', re.M)


def compare(kinds_text, alerts_text, runbook):
    kinds = dict(KIND.findall(kinds_text))
    alerts, entries = set(re.findall(r"- alert: (\w+)", alerts_text)), set(re.findall(r"^### (.*)", runbook, re.M))
    for name, section in kinds.items():
        if section not in entries:
            yield f"{name}: the runbook has no entry {section}"
        if section.startswith("Mesh") and section not in alerts:
            yield f"{name}: there is no alert {section}"
    for alert in sorted(alerts - set(kinds.values())):
        yield f"{alert}: no finding corresponds to this alert"
    for entry in sorted(entry for entry in entries - alerts if entry.startswith("Mesh")):
        yield f"{entry}: the runbook describes an alert that does not exist"


if __name__ == "__main__":
    faults = list(compare(*(Path(path).read_text("utf-8") for path in sys.argv[1:])))
    print(*faults, sep="\n")
    sys.exit(1 if faults else 0)
