"""Checks what promtool does not: that alerts, their tests and Grafana's panels use the series that a node exports, and
that each alert is tested on both sides of its threshold.

check_rules.py METRICS ALERTS TESTS GRAFANA    METRICS: a scrape of a real node
"""

import json
import re
import sys
from pathlib import Path

import yaml

SELECTOR = re.compile(r"\b((?:mesh|process)_[a-z_]+)(?:\{([^}]*)\})?")
MATCHER = re.compile(r'(\w+)\s*(=~|!~|!=|=)\s*"([^"]*)"')
SCRAPE_LABELS = {"job", "instance"}  # Prometheus adds them
FREE_LABELS = {"capability", "node", "store", "file", "build"}  # users choose their values


def read_scrape(text):
    """Returns the values of each label of each metric."""
    exported = {}
    for name, labels in (found.groups("") for found in map(SELECTOR.match, text.splitlines()) if found):
        values = exported.setdefault(name, {})
        for label, _, value in MATCHER.findall(labels):
            values.setdefault(label, set()).add(value)
    return exported


def check_selector(exported, name, matchers):
    if name not in exported:
        yield f"no node exports {name}"
        return
    for label, operator, value in MATCHER.findall(matchers):
        if label not in exported[name].keys() | SCRAPE_LABELS:
            yield f"{name} has no label {label}"
        elif label not in SCRAPE_LABELS | FREE_LABELS:
            for pattern in value.split("|") if "~" in operator else [re.escape(value)]:
                if not any(re.fullmatch(pattern, real) for real in exported[name][label]):
                    yield f'{name} has no {label}="{value}"'


def check_query(exported, query, legend=""):
    labels = set(SCRAPE_LABELS)
    for name, matchers in SELECTOR.findall(query):
        yield from check_selector(exported, name, matchers)
        labels |= exported.get(name, {}).keys()
    groupings = [set(re.findall(r"\w+", names)) for names in re.findall(r"\b(?:by|on) \(([^)]*)\)", query)]
    for label in sorted(set().union(*groupings) - labels):
        yield f"it groups by {label}, which its metrics lack"
    for label in sorted(set(re.findall(r"\{\{(\w+)\}\}", legend)) - (groupings[0] if groupings else labels)):
        yield f"its legend shows {label}, which its result lacks"


def firing_in(case):
    """Returns, for each evaluation of a case that covers all alerts, the names of those that fire."""
    covering = ("ALERTS", 'ALERTS{alertstate="firing"}', 'count by (alertname) (ALERTS{alertstate="firing"})')
    return [
        {name for sample in test["exp_samples"] for name in re.findall(r'alertname="(\w+)"', sample["labels"])}
        for test in case.get("promql_expr_test", [])
        if test["expr"] in covering
    ]


def check_sides(alert, cases):
    """Both sides must be in one case, so that the silence is not that of an alert without input."""
    if not any({alert in names for names in firing_in(case)} == {False, True} for case in cases):
        yield "no case has it silent at one time and firing at another"


def main():
    metrics, alerts, tests, grafana = (Path(path).read_text("utf-8") for path in sys.argv[1:])
    exported, cases = read_scrape(metrics), yaml.safe_load(tests)["tests"]
    checks = []
    for rule in (rule for group in yaml.safe_load(alerts)["groups"] for rule in group["rules"]):
        checks.append((rule["alert"], check_query(exported, rule["expr"])))
        checks.append((rule["alert"], check_sides(rule["alert"], cases)))
    for series in (entry["series"] for case in cases for entry in case["input_series"]):
        checks.append((series, check_query(exported, series)))
    dashboard = json.loads(grafana)
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            checks.append((panel["title"], check_query(exported, target["expr"], target.get("legendFormat", ""))))
    for variable in dashboard["templating"]["list"]:
        checks.append((variable["name"], check_query(exported, variable["query"])))
    faults = [f"{subject}: {fault}" for subject, found in checks for fault in found]
    print(*faults, sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
