"""Every record that a frozen store holds, in the form of docs/reference/export.md.

It follows from what freeze.py asks for, from the manual, and from the formats in the headers of src/actor/durable/.
A Rule stands only for a random number, a hash, a time of writing or a count of saves.
"""

from typing import Any

from harness import Record
from inputs import (
    BYTES,
    CENTURIES_MS,
    DAY_MS,
    DEEP,
    DUE_MS,
    EARLY_MS,
    FAR_MS,
    HOUR_MS,
    LATE_MS,
    RECIPE_MS,
    ROWS,
    TAGS,
    TERM,
    TRACE_ID,
    Release,
    tup,
)
from matching import Rule, between, binary, expect_set, matches

CRON_MS = 1580515200000  # 2020-02-01 09:00 in Tokyo
SAVES = between(1, 20)
RANDOM = between(1, 2**64 - 1)
ATTEMPT_KEY = Rule("32 digits", lambda key: len(bytes.fromhex(key)) == 16)
FAILURE = "::MESH_EINVAL"
RESPONSE = {
    "status": 200,
    "headers": [tup("content-length", "5")],
    "body": "paid\n",
    "error": None,
    "detail": "",
    "attempts": 1,
}
DEVICE = {"model": "t-1000", "owner": "ada", "power": ":on", "level": 0.75, "ports": [80, 443]}
LEDGER = {"seal": BYTES, "entries": [{"note": "rent", "cents": -500}]}
LIMITS = [":infinity", ":neg_infinity", ":nan"]
TIES_NOTE, CHECKPOINT_NOTE = 2**52, 2


def written(process: str, after_ms: int = 0, up_to_ms: int = 0) -> Rule:
    """The time at which the recipe has written the process, plus a delay between after_ms and up_to_ms."""
    start_ms = LATE_MS if process.startswith("late/") else EARLY_MS
    return between(start_ms + after_ms, start_ms + RECIPE_MS + max(after_ms, up_to_ms))


EARLY = written("early/")


def kept(value: Any = None, sets: int = 0, *heard: Any) -> Any:
    """The snapshot of keeper.c."""
    return tup(value, sets, list(heard))


def reminded(name: str, at_ms: int, message: Any, missed: Any = 0) -> Any:
    return tup(":reminder", name, at_ms, missed, message)


class Contents:
    def __init__(self, release: Release) -> None:
        self.release = release
        self.records: list[Record] = []
        self.process = ""
        self.states()
        self.posts()
        self.reminders()
        self.keys()
        if release.has_attempts:
            self.attempts()
            self.dead_letters()
        if release.has_tables:
            self.tables()
            self.types()
        if release.has_export:
            self.raw_records()
        if release.has_fetches:
            self.fetches()
        if release.has_ties:
            self.ties()

    def compare(self, what: str, found: list[Record]) -> None:
        """A sender notes after some seconds that "away" has no node. Whether it has done so depends on timing."""
        counts = dict.fromkeys(("subject", "nonce", "failures", "signals", "failed_starts", "returned"), 0)
        times = {"since_ms": between(EARLY_MS, LATE_MS + RECIPE_MS), "last_ms": 0, "delay_ms": 0}
        note = counts | times | {"name": binary(b"o", 8), "started": False, "reason": "MESH_ENOCAPABILITY"}
        attempts = [one for one in found if one["kind"] == "attempt"]
        notes = [one for one in attempts if matches({name: one[name] for name in note}, note)]
        expect_set(what, [one for one in found if one not in notes], self.records)

    # ---- Records. `begin` selects the process of those that follow ----

    def add(self, kind: str, /, **members: Any) -> None:
        capability, module, name = self.process.split("/")
        self.records.append({"kind": kind, "capability": capability, "module": module, "id": name} | members)

    def begin(self, process: str, kind: str, /, **members: Any) -> None:
        self.process = process
        self.add(kind, **({"version": SAVES} | members))

    def durable(self, process: str, state: Any = kept()) -> None:
        self.begin(process, "state", saved_ms=written(process), state=state)

    def not_durable(self, process: str, state: Any, **members: Any) -> None:
        start_ms = LATE_MS if process.startswith("late/") else EARLY_MS
        epoch = between(start_ms << 16, (start_ms + RECIPE_MS) << 16)
        self.begin(process, "state", version=epoch, state=state, **members)

    def post(self, number: Any, to: str, payload: Any, kind: str = "post", **members: Any) -> None:
        receiver = dict(zip(("to_capability", "to_module", "to_id"), to.split("/")))
        date = {"due_ms": written(self.process)} if self.release.dates_posts else {}
        self.add(kind, number=number, payload=payload, **(receiver | date | {"crashes": 0, "init_arg": None} | members))

    def sent(self, number: int) -> None:
        self.add("sent", number=number, refused=False)

    def mark(self, module: str, sender: str, refused: bool) -> None:
        self.add("mark", from_capability="early", from_module=module, from_id=sender, number=1, refused=refused)

    def reminder(self, name: str, at_ms: Any, message: Any, every_ms: int = 0) -> None:
        self.add("reminder", name=name, at_ms=at_ms, every_ms=every_ms, message=message)

    def key(self, name: Any, reply: int | None) -> None:
        members = {} if reply is None else {"reply": tup(":ok", reply)}
        expires_ms = written(self.process, DAY_MS, DAY_MS + HOUR_MS)
        self.add("key", key=name, expires_ms=expires_ms, payload_hash=binary(random=8), **members)

    def attempt(self, name: Any, subject: Any, **members: Any) -> None:
        """By default, that of a handler that has failed once."""
        counts = {"nonce": 0, "failures": 1, "signals": 0, "failed_starts": 0, "started": False, "returned": 0}
        times = {"since_ms": EARLY, "last_ms": EARLY, "delay_ms": HOUR_MS}
        self.add("attempt", name=name, subject=subject, **(counts | times | {"reason": FAILURE} | members))

    def dead_letter(self, message: Any) -> None:
        name, key = binary(b"d", 8), binary(random=16)
        members = {"every_ms": 0, "attempts": 1, "died_ms": EARLY, "reason": FAILURE}
        self.add("dead_letter", name=name, message=message, attempt_key=key, **members)

    def fetch(self, name: str, url: str, message: Any, **members: Any) -> None:
        """By default, one whose first attempt has failed."""
        request = {"service": "bank", "method": "PUT", "url": url, "trace": ""}
        content = {"headers": [tup("X-Order", "42")], "body": binary(b"pay \xff")}
        messages = {"message": message, "start_message": None, "event_message": None, "stream": 0}
        limits = {"max_attempts": 5, "retry_ms": HOUR_MS, "timeout_ms": 200000, "silence_ms": 100000, "max_body": 5000}
        progress = {"attempts": 1, "claimed": 0, "reason": "status 503", "response": None}
        times = {"since_ms": written(self.process), "due_ms": written(self.process, HOUR_MS // 2, HOUR_MS)}
        self.add("anchor")
        usual = request | content | messages | limits | progress | times
        self.add("fetch", name=name, key=binary(random=16), **(usual | members))

    def tie(self, number: int, kind: str, subject: Any, delay_ms: int = 0) -> None:
        at_ms = written(self.process, delay_ms) if delay_ms else 0
        times = {"at_ms": at_ms, "delay_ms": delay_ms, "of_start": False}
        chain = {"generation": 1, "root": between(1, 2**32)} if delay_ms else {"generation": 0, "root": 0}
        self.add("tie", number=number, type=kind, subject=subject, **times, **chain)

    # ---- The processes ----

    def states(self) -> None:
        self.durable("early/Keeper/durable", kept(TERM, 1))
        self.not_durable("early/Plain/plain", kept(TERM, 1))
        self.durable("early/Guard/guard", kept(TERM, 1))
        if self.release.has_awake_rows:
            self.add("awake", restarts=0, restarted_ms=0)
        self.not_durable("early/Sentry/sentry", kept(TERM, 1))
        if self.release.has_awake_rows:
            self.add("awake", restarts=0, restarted_ms=0)
        if self.release.saves_stray_nil:
            self.begin("moved/Sentry/stray", "state", version=2, state=None)
        self.durable("late/Keeper/last", kept("journal", 1))
        if self.release.has_fetches:
            self.fetch("claimed", "/hangs", None, claimed=1, reason="")

    def posts(self) -> None:
        self.durable("early/Keeper/sender")
        self.post(2, "away/Keeper/far", TERM, init_arg=":born")
        self.post(3, "away/Keeper/far", ":second", trace=binary(bytes.fromhex(TRACE_ID + "11" * 8 + "01")))
        self.sent(3)
        self.durable("early/Keeper/receiver", kept(None, 0, tup(":delivered", int(self.release.has_attempts), "")))
        self.mark("Keeper", "sender", refused=False)
        self.begin("early/Keeper/forgotten", "stateless")
        self.post(1, "away/Keeper/heir", ":will")
        self.sent(1)
        self.durable("late/Keeper/dated")
        self.post(1, "away/Keeper/punctual", ":dated")
        self.sent(1)

    def reminders(self) -> None:
        self.durable("early/Keeper/once")
        self.reminder("once", DUE_MS, TERM)
        self.durable("early/Keeper/repeating")
        self.reminder("repeating", DUE_MS, ":tick", CENTURIES_MS)
        self.durable("late/Keeper/far")
        self.reminder("far", FAR_MS, ":far", DAY_MS)

    def keys(self) -> None:
        self.durable("early/Keeper/expired", kept(1, 1))
        self.key("old", 1)
        self.not_durable("late/Plain/caller", kept())
        self.durable("late/Keeper/keyed", kept(5, 5) if self.release.has_clients else kept({"b": 1, "a": 2}, 4))
        self.key("plain", 1)
        self.key('"quoted"', 2)
        self.key("unsorted", 3)
        self.key("dropped", None)
        if self.release.has_aliases:
            self.key("quoted", 2)
        if self.release.has_companions:
            self.key(binary(b"\0\0", 8), None)
        if self.release.has_clients:
            self.key(binary(b"\0\3adapublic"), 5)

    def attempts(self) -> None:
        waiting = {"failures": 0, "last_ms": 0, "delay_ms": 0}  # a sender's note of why its post waits
        reserved = between(2**52 + EARLY_MS * 1000, 2**52 + (EARLY_MS + RECIPE_MS) * 1000)
        self.durable("early/Brief/brief")
        self.post(reserved, "away/Keeper/reserved", ":reserved", "reserved_post", tag=RANDOM, nonce=0, returned=0)
        self.durable("early/Brief/refused")
        self.post(reserved, "early/Keeper/reserving", ":fail", "reserved_post", tag=RANDOM, nonce=RANDOM, returned=0)
        self.attempt(binary(b"o", 8), 0, **waiting)
        self.begin("early/Keeper/reserving", "stateless")
        self.attempt(binary(b"i\0", 8, b"early\0Brief\0refused"), RANDOM, nonce=RANDOM)

        self.durable("early/Keeper/patient")
        self.post(1, "early/Keeper/retrying", ":fail")
        self.sent(1)
        self.attempt(binary(b"o\0\0\0\0\0\0\0\1"), 0, **waiting)
        self.begin("early/Keeper/retrying", "stateless")
        self.attempt(binary(b"iearly\0Keeper\0patient"), 1)

        self.durable("early/Keeper/refunded")
        self.post(1, "early/Fragile/rejecting", ":fail")
        self.sent(1)
        self.attempt(binary(b"o\0\0\0\0\0\0\0\1"), 0, returned=1)
        self.begin("early/Fragile/rejecting", "stateless")
        self.mark("Keeper", "refunded", refused=True)

        self.durable("early/Keeper/failed")
        self.reminder("failed", EARLY_MS, ":fail")
        self.attempt("rfailed", EARLY_MS)

        first, second = reminded("first", EARLY_MS + 1, ":later"), reminded("second", EARLY_MS + 2, ":later")
        self.durable("early/Keeper/nonce", kept(None, 0, tup(first, 1, ATTEMPT_KEY), tup(second, 1, ATTEMPT_KEY)))
        self.add("uses_attempt_keys")
        for name, at_ms, nonce in ("first", EARLY_MS + 1, 0), ("second", EARLY_MS + 2, RANDOM):
            self.reminder(name, at_ms, ":later")
            self.attempt(f"r{name}", at_ms, nonce=nonce, failures=0, reason="the handler asked for a retry")

        if self.release.has_successors:
            self.durable("early/Keeper/rearmed", kept(tup(":rearm", FAR_MS), 1))
            self.reminder("armed", EARLY_MS, ":fail")
            self.attempt("rarmed", EARLY_MS)
            subject, at = (b"n\6\0" + ms.to_bytes(6, "little") for ms in (EARLY_MS, FAR_MS))
            self.add("row", part=5, name="sarmed", value=binary(b"h\4" + subject + at + b"a\0h\2w\5rearm" + at))

    def dead_letters(self) -> None:
        self.durable("early/Fragile/dead")
        self.dead_letter(reminded("dead", EARLY_MS, ":fail"))
        self.durable("early/Fragile/returned")
        self.sent(1)
        self.dead_letter(tup(":returned", ":crashed", tup("early", "Fragile", "refusing"), ":fail"))
        self.begin("early/Fragile/refusing", "stateless")
        self.mark("Fragile", "returned", refused=True)

    def tables(self) -> None:
        self.durable("early/Keeper/tables")
        for key, value in ROWS:
            self.add("table_row", table="rows", key=key, value=value)
        for name, value in TAGS.items():
            self.add("tag", name=name, value=value)

    def types(self) -> None:
        sample = {
            "flag": True,
            "lowest": {"$term": str(-(2**63))},
            "highest": {"$term": str(2**64 - 1)},
            "ratio": 0.25,
            "text": "größe",
            "shade": ":green",
            "items": [{"sku": "tea", "qty": 2}],
            "pair": tup(7, "seven"),
            "names": {"$map": [[1, "one"]]},
            "some": 5,
            "none": None,
            "nested": {"$etf": "cwNuaWw="} if self.release.has_inner_nil else None,  # nil as a Latin-1 atom
            "either": tup(":item", {"sku": "jam", "qty": 3}),
            "span": tup(90, ":second"),
            "when": 1500000000000,
        }
        self.durable("early/Sample/sample", sample)
        posted = "away/Sample/twin", tup(":add", {"sku": "posted", "qty": 6})
        if self.release.has_saved_casts:
            self.add("saved_cast", number=between(2**51, 2**52), stream=RANDOM, to_capability="away",
                     to_module="Sample", to_id="cousin", payload=tup(":add", {"sku": "cast", "qty": 7}), init_arg=None)
            self.add("saved_cast", number=2**51 + 1, stream=RANDOM, to_capability="away", to_module="Sample",
                     to_id="cousin", payload=":sealed", init_arg=None)
            self.post(between(2**52, 2**53), *posted, "reserved_post", tag=RANDOM, nonce=0, returned=0)
        else:
            self.post(1, *posted)
            self.sent(1)
        self.reminder("add", written(self.process, DAY_MS), tup(":add", {"sku": "reminded", "qty": 5}))
        self.add("table_row", table="history", key=2, value="second")
        self.add("table_row", table="orders", key=tup(-3, "ada", ":green", True, 1.5), value={"sku": "oil", "qty": 4})
        self.add("table_row", table="readings", key=1500000000001, value=0.5)
        self.add("tag", name="shade", value=":green")
        self.add("tag", name="uptime", value=tup(1800, ":second"))
        self.durable("early/Device/device", DEVICE)
        if self.release.has_typed_c:
            self.durable("early/Ledger/ledger", LEDGER)
            self.reminder("interest", written(self.process, DAY_MS), tup(":add", {"note": "interest", "cents": 3}))

    def ties(self) -> None:
        saved_ms = between(TIES_NOTE + EARLY_MS, TIES_NOTE + EARLY_MS + RECIPE_MS)
        self.begin("early/Lamp/lamp", "state", saved_ms=saved_ms, state={"heard": 0, "limits": LIMITS})
        self.add("awake", restarts=0, restarted_ms=0)
        self.tie(1, ":timer", tup(":hear", 1), DAY_MS)
        self.tie(2, ":interval", tup(":hear", 2), DAY_MS)
        self.tie(3, ":topic", "news")
        self.tie(4, ":group", tup("lamps", tup(":hall", 1)))
        self.tie(5, ":name", "lamp")
        self.not_durable("early/Candle/candle", {"lights": 1}, saved_ms=TIES_NOTE + CHECKPOINT_NOTE)
        self.add("awake", restarts=0, restarted_ms=0)
        self.tie(1, ":timer", ":go_out", DAY_MS)

    def raw_records(self) -> None:
        self.begin("early/Keeper/raw", "raw_state", value=binary(b"\xffno term"))
        self.begin("early/Keeper/unknown", "state", state=kept(":unknown", 1))
        self.add("row", part=99, name="future", value=BYTES)
        self.add("raw_table_row", table="deep", key=1, value=binary(DEEP))

    def fetches(self) -> None:
        self.durable("early/Keeper/cron")
        self.add("anchor")
        schedule = {"cron": "0 9 1 2 *", "zone": "Asia/Tokyo"}
        self.add("cron_reminder", name="yearly", at_ms=CRON_MS, schedule=schedule, message=":bill")
        self.durable("early/Keeper/waiting")
        self.fetch("waiting", "/waiting?a=1", TERM)
        self.durable("early/Keeper/stream", kept(None, 0, tup(tup(":fetch_started", "stream", 1, ":start"), 0, "")))
        self.fetch("stream", "/stream", ":end", start_message=":start", event_message=":line", stream=2)
        self.durable("early/Keeper/received")
        self.fetch("received", "/pays", ":fail", due_ms=EARLY, reason="", response=RESPONSE, headers=[], body="")
        self.attempt("freceived", EARLY)
        self.durable("early/Fragile/given_up")
        self.dead_letter(tup(":fetched", "given_up", RESPONSE, ":fail"))
        if self.release.has_signed_fetches:
            self.durable("early/Keeper/signed")
            self.fetch("signed", "/signed", ":done", attempt_message=":sign")
        self.begin("early/Keeper/orphan", "state", state=kept(":orphan", 1))  # an export omits its other rows
