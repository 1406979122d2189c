"""Compares what the processes have committed (fetcher.c) with what the provider has received."""
import base64
import json
import re
from collections import Counter, defaultdict
from typing import Any, Iterator

from provider import Send

Row = list[Any]  # a row of a journal without the name of its fetch, such as ["attempt", 2]
SETTLED_KINDS = {"header", "end", "state", "table_row", "uses_attempt_keys", "anchor"}


def read_export(export: bytes) -> tuple[dict[str, list[Row]], list[Any]]:
    """Returns the rows of each fetch in the order of their commits, and the records of unfinished work."""
    records = [json.loads(line) for line in export.splitlines()]
    fetches = defaultdict(list)
    for record in sorted((r for r in records if r["kind"] == "table_row"), key=lambda r: int(r["key"])):
        kind, name, *rest = record["value"]
        fetches[name].append([kind, *rest])
    return dict(fetches), [record for record in records if record["kind"] not in SETTLED_KINDS]


def contains(data: bytes, text: str) -> bool:
    """Searches for the text as it is, in hexadecimal as in a dump, and in base64 at each alignment."""
    plain = text.encode()
    forms = [plain, plain.hex().encode(), *(base64.b64encode(plain[skip:])[:-4] for skip in range(3))]
    return any(form in data for form in forms)


def check_stream(rows: list[Row], sends: list[Send]) -> Iterator[str]:
    """The events of each attempt must be the beginning of one response."""
    attempts: list[tuple[int, list[str]]] = []
    for kind, *rest in rows:
        if kind == "attempt":
            attempts.append((rest[0], []))
        elif kind == "event" and attempts:
            attempts[-1][1].append(rest[0])
        elif kind == "event":
            yield "an event precedes the first attempt"
    if any(a >= b for (a, _), (b, _) in zip(attempts, attempts[1:])):
        yield "the attempts are out of order"
    if any(events and all(events != send.tokens[:len(events)] for send in sends) for _, events in attempts):
        yield "the events of an attempt are not those of one response"


def check_outcome(rows: list[Row], sends: list[Send]) -> Iterator[str]:
    _, status, _, body, attempts, key, _ = rows[-1]
    allowed = rows[0][1]
    if any(send.key != key for send in sends):
        yield "a request has another key than the outcome"
    if not len(sends) <= attempts <= allowed:
        yield "the outcome miscounts the attempts"
    if status not in (200, 400) and attempts < allowed:
        yield "it has failed with attempts left"
    last_attempt = max(i for i, row in enumerate(rows) if row[0] in ("start", "attempt"))
    received = body.split() + [row[1] for row in rows[last_attempt:] if row[0] == "event"]
    if status == 200 and not any(received == s.tokens and s.answer in ("quick", "slow", "stall") for s in sends):
        yield "it has succeeded without a complete response"


def check_fetch(rows: list[Row], sends: list[Send]) -> Iterator[str]:
    if not rows:
        yield "it was sent or acknowledged, but its step was not saved"
        return
    if not re.fullmatch("start( attempt| event)* (outcome|cancel)", " ".join(row[0] for row in rows)):
        yield "it does not end with exactly one outcome or cancellation"
        return
    _, allowed, _, twist = rows[0]
    if twist == "crash":
        yield "a step that crashed was saved"
    if twist == "retract" and sends:
        yield "it was sent, although its own step cancelled it"
    if len(sends) > allowed:
        yield "it was sent more often than it has attempts"
    if len({send.key for send in sends}) > 1:
        yield "it has several keys"
    yield from check_stream(rows, sends)
    if rows[-1][0] == "outcome":
        yield from check_outcome(rows, sends)


def check_all(fetches: dict[str, list[Row]], sends: dict[str, list[Send]], acknowledged: set[str]) -> Iterator[str]:
    for name in sorted({*fetches, *sends, *acknowledged}):
        rows, own = fetches.get(name, []), sends.get(name, [])
        yield from (f"{name}: {why}: {rows} {[(s.key, s.answer) for s in own]}" for why in check_fetch(rows, own))
    keys = Counter(own[0].key for own in sends.values())
    yield from (f"{count} fetches share the key {key}" for key, count in keys.items() if count > 1)


def count_fetches(fetches: dict[str, list[Row]], sends: dict[str, list[Send]]) -> dict[str, Counter[str]]:
    kinds: Counter[str] = Counter()
    outcomes: Counter[str] = Counter()
    for name, rows in fetches.items():
        first, last = rows[0], rows[-1]
        kinds.update({"saved": 1, first[-1]: 1, "one attempt": first[1] == 1, "resent": len(sends.get(name, [])) > 1})
        if last[0] == "outcome":
            outcomes[str(last[1] or last[2])] += 1
            kinds["ended in another build"] += last[-1] != first[2]
        elif last[0] == "cancel":
            outcomes["cancelled after a send" if name in sends else "cancelled unsent"] += 1
    return {"fetches": kinds, "sends": Counter(s.answer for own in sends.values() for s in own), "outcomes": outcomes}
