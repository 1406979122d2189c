"""Compares the times of cron expressions with an oracle on Python's zoneinfo, from 2010 to 2039.

    cron_times_test.py CRON_TIMES

The short form takes a few zones with unusual changes; with LONG_TESTS it takes every zone. Mesh searches forward
through a zone's periods. The oracle instead lists the matching local times, and converts each of them. Mesh reads both
the system's files and, if zic is installed, slim ones, which leave most years to their TZ string.
"""
import os
import shutil
import subprocess
import sys
import tempfile
import zoneinfo
from datetime import date, datetime, timedelta

DAY = 86400
FIRST, LAST = 1262304000, 2208988800
UNUSUAL = ["Australia/Lord_Howe", "Pacific/Apia", "America/Nuuk"]

# An expression, its minutes and hours, and a test of its dates. The dense ones are compared around each change.
SPARSE = [
    ("30 2 * * sat,SUN", [30], [2], lambda d: d.weekday() >= 5),
    ("0 9 1 * *", [0], [9], lambda d: d.day == 1),
    ("0 0 13,30 mar-dec/3 5", [0], [0], lambda d: d.month % 3 == 0 and (d.day in (13, 30) or d.weekday() == 4)),
]
DENSE = [
    ("*/30 * * * *", [0, 30], range(24), lambda d: True),
    ("15,45 0-4,22-23 * * *", [15, 45], [0, 1, 2, 3, 4, 22, 23], lambda d: True),
    ("0 */2 * * *", [0], range(0, 24, 2), lambda d: True),
    ("30 2 * * *", [30], [2], lambda d: True),
    ("@daily", [0], [0], lambda d: True),
]
counts = {"zones": 0, "changes": 0, "skipped": 0, "repeated": 0, "times": 0}


def offset(zone, time):
    return datetime.fromtimestamp(time, zone).utcoffset()


def change_between(zone, before, after):
    while after - before > 1:
        middle = (before + after) // 2
        before, after = (middle, after) if offset(zone, middle) == offset(zone, before) else (before, middle)
    return after


def instants(local, every_hour):
    first, second = int(local.timestamp()), int(local.replace(fold=1).timestamp())
    if first > second:  # PEP 495: a time in a gap
        counts["skipped"] += 1
        return [] if every_hour else [change_between(local.tzinfo, second, first)]
    counts["repeated"] += first < second
    return [first, second] if every_hour else [first]


def dates(after, until):
    return [date(1970, 1, 1) + timedelta(day) for day in range(after // DAY - 1, until // DAY + 2)]


def expected(zone, days, minutes, hours):
    return sorted({time for d in days for h in hours for m in minutes
                   for time in instants(datetime(d.year, d.month, d.day, h, m, tzinfo=zone), len(hours) == 24)})


def cases(name, sparse_days):
    """Yields queries, each with its times."""
    zone = zoneinfo.ZoneInfo(name)
    for (text, minutes, hours, _), days in zip(SPARSE, sparse_days):
        yield f"{FIRST} {LAST} {name} {text}", [t for t in expected(zone, days, minutes, hours) if FIRST < t <= LAST]
    weeks = [(time, offset(zone, time)) for time in range(FIRST, LAST, 7 * DAY)]
    for change in [change_between(zone, a[0], b[0]) for a, b in zip(weeks, weeks[1:]) if a[1] != b[1]]:
        counts["changes"] += 1
        for text, minutes, hours, _ in DENSE:
            times = expected(zone, dates(change - DAY, change + DAY), minutes, hours)
            for after, until in (-DAY, DAY), (-1, 7200), (0, 7200), (1000, 7200), (3599, 7200):
                after, until = change + after, change + until
                yield f"{after} {until} {name} {text}", [t for t in times if after < t <= until]


def compare(queries, directory):
    lines = subprocess.run(sys.argv[1], input="".join(query + "\n" for query, _ in queries), text=True, check=True,
                           stdout=subprocess.PIPE, env={**os.environ, "TZDIR": directory}).stdout.splitlines()
    assert len(lines) == len(queries)
    return [f"{directory}: {query}: differs in {sorted(set(line.split()) ^ set(map(str, times)))[:6]}"
            for (query, times), line in zip(queries, lines) if line.split() != list(map(str, times))]


def compare_slim(name, queries, directory):
    """The zic of glibc 2.36 gives America/Ojinaga a TZ string that contradicts its last change."""
    wrong = compare(queries, directory)
    with open(f"{directory}/{name}", "rb") as file:
        slim, fat = zoneinfo.ZoneInfo.from_file(file), zoneinfo.ZoneInfo(name)
    if wrong and any(offset(slim, time) != offset(fat, time) for time in range(FIRST, LAST, DAY)):
        print(f"not compared: the slim file of {name}, in which zoneinfo too finds other offsets")
        return []
    return wrong


def main():
    system = "/usr/share/zoneinfo"
    zoneinfo.reset_tzpath([system])
    names = sorted(zoneinfo.available_timezones() - {"localtime"}) if "LONG_TESTS" in os.environ else UNUSUAL
    sparse_days = [[d for d in dates(FIRST, LAST) if matches(d)] for *_, matches in SPARSE]
    zic = shutil.which("zic", path="/usr/sbin:/usr/bin")
    wrong = []
    with tempfile.TemporaryDirectory() as slim:
        if zic:
            subprocess.run([zic, "-b", "slim", "-d", slim, f"{system}/tzdata.zi"], check=True)
        for name in names:
            queries = list(cases(name, sparse_days))
            counts["zones"] += 1
            counts["times"] += sum(len(times) for _, times in queries)
            wrong += compare(queries, system) + (compare_slim(name, queries, slim) if zic else [])
    print(counts, f"wrong: {len(wrong)}", *wrong[:10], sep="\n")
    assert not wrong and counts["skipped"] > 0 and counts["repeated"] > 0


main()
