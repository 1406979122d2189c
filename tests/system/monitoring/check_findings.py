"""Checks that the kinds of findings, the alerts, the runbook and the reference of the findings agree.

check_findings.py KINDS ALERTS RUNBOOK REFERENCE
"""

import re
import sys
from pathlib import Path

KIND = re.compile(r'^KIND\(\w+, "([^"]*)", (\w+), "[^"]*", "([^"]*)"', re.M)
ROW = re.compile(r"^\| `([^`]*)` \| (\w+) \|.*\| \[([^]]*)\]\(\.\./runbook\.md#(.*)\) \|$", re.M)


def compare(kinds_text, alerts_text, runbook, reference):
    kinds = {name: (level, section) for name, level, section in KIND.findall(kinds_text)}
    alerts, entries = set(re.findall(r"- alert: (\w+)", alerts_text)), set(re.findall(r"^### (.*)", runbook, re.M))
    documented = {
        name: (level.upper(), section)
        for name, level, section, anchor in ROW.findall(reference)
        if anchor == section.lower().replace(" ", "-")
    }
    for name, (_, section) in kinds.items():
        if section not in entries:
            yield f"{name}: the runbook has no entry {section}"
        if section.startswith("Mesh") and section not in alerts:
            yield f"{name}: there is no alert {section}"
    for name in sorted(kinds.keys() | documented.keys()):
        if kinds.get(name) != documented.get(name):
            yield f"{name}: the reference has {documented.get(name)}, and the source {kinds.get(name)}"
    if kinds == documented and list(kinds) != list(documented):
        yield "the reference has another order than the source"
    for alert in sorted(alerts - {section for _, section in kinds.values()}):
        yield f"{alert}: no finding corresponds to this alert"
    for entry in sorted(entry for entry in entries - alerts if entry.startswith("Mesh")):
        yield f"{entry}: the runbook describes an alert that does not exist"


if __name__ == "__main__":
    faults = list(compare(*(Path(path).read_text("utf-8") for path in sys.argv[1:])))
    print(*faults, sep="\n")
    sys.exit(1 if faults else 0)
