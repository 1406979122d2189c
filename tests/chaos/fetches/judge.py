"""Compares what the processes have committed (fetcher.c) with what the provider has received."""
import base64
import json
import re
from collections import Counter
from dataclasses import dataclass, field
from typing import Any, Iterator

from provider import Send

Row = list[Any]  # a row of a journal without the name of its fetch, such as ["attempt", 2]
SETTLED_KINDS = {"header", "end", "state", "table_row", "uses_attempt_keys", "anchor"}
COMPLETE_ANSWERS = {"quick", "slow", "long", "stall"}
SIGNATURE = "signed-for-one-attempt"  # of fetcher.c


@dataclass
class Outcome:
    status: int
    error: str
    body: str = field(repr=False)
    attempts: int
    key: str
    build: int
    host: str
    at: float


@dataclass
class Fetch:
    """What a journal says about one fetch. Times are those of time.time()."""
    process: str
    rows: list[Row] = field(default_factory=list)  # in the order of their commits
    attempts: int = 0  # at most
    build: int = 0
    twist: str = ""
    streams: bool = False
    is_signed: bool = False
    began: float = 0
    outcome: "Outcome | None" = None

    def add(self, kind: str, rest: Row) -> None:
        self.rows.append([kind, *rest])
        if kind == "start":
            self.attempts, self.build, self.twist, self.streams, self.is_signed, began_ms = rest
            self.began = began_ms / 1000
        elif kind == "outcome":
            status, error, body, attempts, key, build, node, at_ms = rest
            self.outcome = Outcome(status, error, body, attempts, key, build, node.split("@")[1], at_ms / 1000)


def read_export(export: bytes) -> tuple[dict[str, Fetch], list[Any]]:
    """Returns the fetches by name, and the records of unfinished work."""
    records = [json.loads(line) for line in export.splitlines()]
    fetches: dict[str, Fetch] = {}
    for record in sorted((r for r in records if r["kind"] == "table_row"), key=lambda r: int(r["key"])):
        kind, name, *rest = record["value"]
        fetches.setdefault(name, Fetch(record["id"])).add(kind, rest)
    return fetches, [record for record in records if record["kind"] not in SETTLED_KINDS]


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


def check_signatures(fetch: Fetch, sends: list[Send]) -> Iterator[str]:
    valid = [f"{SIGNATURE} {send.key} {number}" for send in sends[:1] for number in range(1, fetch.attempts + 1)]
    if any(send.signature not in (valid if fetch.is_signed else [""]) for send in sends):
        yield "a request lacks its signature, or has a wrong one"
    if fetch.is_signed and len({send.signature for send in sends}) < len(sends):
        yield "two attempts have the same signature"


def check_outcome(fetch: Fetch, outcome: Outcome, sends: list[Send]) -> Iterator[str]:
    rows, status, attempts, allowed = fetch.rows, outcome.status, outcome.attempts, fetch.attempts
    if any(send.key != outcome.key for send in sends):
        yield "a request has another key than the outcome"
    if not len(sends) <= attempts <= allowed:
        yield "the outcome miscounts the attempts"
    if status not in (200, 400) and attempts < allowed:
        yield "it has failed with attempts left"
    last_attempt = max(i for i, row in enumerate(rows) if row[0] in ("start", "attempt"))
    received = outcome.body.split() + [row[1] for row in rows[last_attempt:] if row[0] == "event"]
    if status == 200 and not any(received == s.tokens and s.answer in COMPLETE_ANSWERS for s in sends):
        yield "it has succeeded without a complete response"


def check_fetch(fetch: Fetch, sends: list[Send]) -> Iterator[str]:
    rows = fetch.rows
    if not rows:
        yield "it was sent or acknowledged, but its step was not saved"
        return
    if not re.fullmatch("start( attempt| event)* (outcome|cancel)", " ".join(row[0] for row in rows)):
        yield "it does not end with exactly one outcome or cancellation"
        return
    if fetch.twist == "crash":
        yield "a step that crashed was saved"
    if fetch.twist == "retract" and sends:
        yield "it was sent, although its own step cancelled it"
    if len(sends) > fetch.attempts:
        yield "it was sent more often than it has attempts"
    if len({send.key for send in sends}) > 1:
        yield "it has several keys"
    yield from check_stream(rows, sends)
    yield from check_signatures(fetch, sends)
    if fetch.outcome is not None:
        yield from check_outcome(fetch, fetch.outcome, sends)


def check_all(fetches: dict[str, Fetch], sends: dict[str, list[Send]], acknowledged: set[str]) -> Iterator[str]:
    for name in sorted({*fetches, *sends, *acknowledged}):
        fetch, own = fetches.get(name, Fetch("")), sends.get(name, [])
        yield from (f"{name}: {why}: {fetch.rows} {own}" for why in check_fetch(fetch, own))
    keys = Counter(own[0].key for own in sends.values())
    yield from (f"{count} fetches share the key {key}" for key, count in keys.items() if count > 1)


def count_fetches(fetches: dict[str, Fetch], sends: dict[str, list[Send]]) -> dict[str, Counter[str]]:
    kinds: Counter[str] = Counter()
    outcomes: Counter[str] = Counter()
    for name, fetch in fetches.items():
        outcome, is_resent = fetch.outcome, len(sends.get(name, [])) > 1
        kinds.update({"saved": 1, fetch.twist: 1, "one attempt": fetch.attempts == 1, "resent": is_resent,
                      "signed again": fetch.is_signed and is_resent})
        if outcome is not None:
            outcomes[str(outcome.status or outcome.error)] += 1
            kinds.update({"ended in another build": outcome.build != fetch.build,
                          "saved on the old release, ended here": fetch.build == 0 < outcome.build,
                          "saved here, ended on the old release": outcome.build == 0 < fetch.build})
        elif fetch.rows[-1][0] == "cancel":
            outcomes["cancelled after a send" if name in sends else "cancelled unsent"] += 1
    return {"fetches": kinds, "sends": Counter(s.answer for own in sends.values() for s in own), "outcomes": outcomes}
