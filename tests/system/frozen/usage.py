"""Checks that a node of this build uses each value of a frozen store, as a program would see it.

All work of the capability "early" is overdue, so the node does it by itself. The checks wait for the lines that
keeper.c prints, and only then call the processes.
"""

import json
from datetime import datetime, timezone
from typing import Any

from contents import ATTEMPT_KEY, CRON_MS, DEVICE, LEDGER, LIMITS, RESPONSE, reminded
from harness import Node, Record, Request, token_of, wait_until
from inputs import DUE_MS, EARLY_MS, ROWS, SORTED, TAGS, TERM, UNSORTED, Release, tup
from matching import between, bytes_of, expect, expect_set


def as_reply(term: Any) -> Any:
    """In a reply, a tuple is an array."""
    if isinstance(term, dict):
        return as_reply(term["$tuple"]) if "$tuple" in term else {name: as_reply(term[name]) for name in term}
    return [as_reply(element) for element in term] if isinstance(term, list) else term


def passed_firsts_of_february() -> int:
    """Counts the times of the cron reminder after its first."""
    now = datetime.now(timezone.utc)
    return now.year - 2020 - (now.month < 2)


class Usage:
    def __init__(self, release: Release, node: Node, records: list[Record]) -> None:
        """records: those of the store before the node has started, for their random keys."""
        self.release, self.node, self.records = release, node, records

    def expect_reply(self, process: str, message: Any, wanted: Any, key: str | None = None) -> None:
        reply = self.node.call(process, message, {"Idempotency-Key": key} if key else None)
        expect(f"the reply of {process} to {message}", reply, as_reply(wanted))

    def expect_heard(self, process: str, *heard: Any, value: Any = None, sets: int = 0, earlier: int = 0) -> None:
        """The process gets these messages, each once and in order, after the `earlier` ones in its saved state."""
        self.node.await_output(f"heard {process.rsplit('/', 1)[1]}\n", len(heard))
        state = self.node.call(process, ":get")
        found = [*state[:2], state[2][earlier:]]
        expect(f"the state of {process}", found, as_reply([value, sets, list(heard)]))

    def saved(self, kind: str, name: str) -> Record:
        (record,) = (one for one in self.records if (one["kind"], one["id"]) == (kind, name))
        return record

    def saved_key(self, kind: str, name: str) -> str:
        return bytes_of(self.saved(kind, name)["key" if kind == "fetch" else "attempt_key"]).hex()

    def check(self, requests: list[Request], has_orphans: bool) -> None:
        self.states()
        self.posts()
        self.reminders()
        self.keys()
        if self.release.has_attempts:
            self.attempts()
            self.dead_letters()
        if self.release.has_tables:
            self.tables()
            self.types()
        if self.release.has_fetches:
            self.fetches(requests, has_orphans)
        if self.release.has_ties:
            self.ties()

    def states(self) -> None:
        if self.release.has_awake_rows:
            self.node.await_output("restored guard\n")
            self.node.await_output("restored sentry\n")
        for process in "Keeper/durable", "Plain/plain", "Guard/guard", "Sentry/sentry":
            self.expect_heard(f"early/{process}", value=TERM, sets=1)
        self.expect_heard("late/Keeper/last", value="journal", sets=1)
        if self.release.saves_stray_nil:
            self.expect_heard("moved/Sentry/stray")
            self.node.await_output("saved state is a stray nil")
        if self.release.has_export:
            self.expect_heard("early/Keeper/unknown", value=":unknown", sets=1)

    def posts(self) -> None:
        self.expect_heard("away/Keeper/far", tup(TERM, 1, ATTEMPT_KEY), tup(":second", 1, ATTEMPT_KEY), value=":born")
        self.expect_heard("away/Keeper/heir", tup(":will", 1, ATTEMPT_KEY))
        self.expect_heard("away/Keeper/punctual", tup(":dated", 1, ATTEMPT_KEY))
        # The receiver's mark lets a new post pass only if the sender goes on counting.
        self.node.call("early/Keeper/sender", tup(":post", "early", "Keeper", "receiver", ":new", None))
        self.expect_heard("early/Keeper/receiver", tup(":new", 1, ATTEMPT_KEY), earlier=1)

    def reminders(self) -> None:
        self.expect_heard("early/Keeper/once", tup(reminded("once", DUE_MS, TERM), 1, ATTEMPT_KEY))
        self.expect_heard("early/Keeper/repeating", tup(reminded("repeating", DUE_MS, ":tick"), 1, ATTEMPT_KEY))
        self.expect_heard("late/Keeper/far")

    def keys(self) -> None:
        keyed, caller = "late/Keeper/keyed", "late/Plain/caller"
        before = self.node.call(keyed, ":get")
        self.expect_reply(keyed, tup(":set", "plain"), tup(":ok", 1), "plain")
        self.expect_reply(keyed, tup(":set", "quoted"), tup(":ok", 2), '"quoted"')
        self.expect_reply(caller, tup(":once", "unsorted", UNSORTED), tup(":ok", 3))
        self.expect_reply(caller, tup(":once", "dropped", ":drop"), "MESH_ENOREPLY")
        self.expect_reply(caller, tup(":once", "plain", tup(":set", "other")), "MESH_EINVAL")
        if self.release.has_aliases:
            self.expect_reply(keyed, tup(":set", "quoted"), tup(":ok", 2), "quoted")
        if self.release.has_companions:
            self.expect_reply(caller, tup(":once", "unsorted", SORTED), tup(":ok", 3))
        if self.release.has_clients:
            headers = {"Idempotency-Key": "public", "Authorization": f"Bearer {token_of('ada')}"}
            expect("a repeated request", self.node.request(f"/request/{keyed}/set", 5, headers), (200, 5))
        self.expect_reply(keyed, ":get", before)
        self.expect_reply("early/Keeper/expired", tup(":set", 1), tup(":ok", 2), "old")

    def attempts(self) -> None:
        self.expect_heard("away/Keeper/reserved", tup(":reserved", 1, ATTEMPT_KEY))
        self.expect_heard("early/Keeper/reserving", tup(":fail", 2, ATTEMPT_KEY))
        self.expect_heard("early/Keeper/retrying", tup(":fail", 2, ATTEMPT_KEY))
        self.expect_heard("early/Keeper/failed", tup(reminded("failed", EARLY_MS, ":fail"), 2, ATTEMPT_KEY))
        returned = tup(":returned", ":crashed", tup("early", "Fragile", "rejecting"), ":fail")
        self.expect_heard("early/Keeper/refunded", tup(returned, 2, ATTEMPT_KEY))
        # A postponed reminder comes again with the attempt key that the release has given to its handler.
        postponed = self.saved("state", "nonce")["state"]["$tuple"][2]
        self.expect_heard("early/Keeper/nonce", *postponed, earlier=2)
        if self.release.has_successors:
            value = self.saved("state", "rearmed")["state"]["$tuple"][0]
            heard = tup(reminded("armed", EARLY_MS, ":fail"), 2, ATTEMPT_KEY)
            self.expect_heard("early/Keeper/rearmed", heard, value=value, sets=1)

    def dead_letters(self) -> None:
        letters = [record for record in self.records if record["kind"] == "dead_letter"]
        for letter in letters:
            self.expect_heard(f"early/Fragile/{letter['id']}")
        self.node.ask("letters", "early", "Fragile", "--kind", "dead", "--retry")
        for letter in letters:
            heard = tup(letter["message"], 1, self.saved_key("dead_letter", letter["id"]))
            self.expect_heard(f"early/Fragile/{letter['id']}", heard)

    def expect_found(self, module: str, query: str, name: str, value: Any) -> None:
        page = {"matches": [{"id": name, "value": as_reply(value)}], "next": None}
        expect(f"the result of {query}", self.node.request(f"/find/early/{module}/{query}")[1], page)

    def tables(self) -> None:
        for key, value in ROWS:
            self.expect_reply("early/Keeper/tables", tup(":look_up", "rows", key), tup(len(ROWS), value))
        self.expect_reply("early/Keeper/tables", tup(":look_up", "rows", tup(9, 1)), ":no_row")
        for query in "battery?from=5&to=20", "place?prefix=%7B3%7D", "status?equal=offline":
            self.expect_found("Keeper", query, "tables", TAGS[query.split("?")[0]])

    def await_reply(self, process: str, message: Any, wanted: Any) -> None:
        """For the typed actors, which print nothing: waits until the reply is as long as it should be."""
        wait_until(lambda: len(json.dumps(self.node.call(process, message))) >= len(json.dumps(wanted)), process)
        self.expect_reply(process, message, wanted)

    def types(self) -> None:
        sample = "early/Sample/sample"
        numbers = [True, -(2**63), {"$term": str(2**64 - 1)}, 0.25]
        containers = [tup(7, "seven"), {"$term": '%{1 => "one"}'}, 5, None, tup(":item", {"sku": "jam", "qty": 3})]
        self.expect_reply(sample, ":fields", [*numbers, "größe", ":green", *containers, [90, ":second"], 15 * 10**11])
        self.expect_reply(sample, ":has_inner_nil", self.release.has_inner_nil)
        self.expect_reply(sample, ":rows", [0.5, {"sku": "oil", "qty": 4}, ["second"]])
        self.expect_reply(sample, ":append", 3)
        self.await_reply(sample, ":list", [{"sku": "tea", "qty": 2}, {"sku": "reminded", "qty": 5}])
        self.await_reply("away/Sample/twin", ":list", [{"sku": "posted", "qty": 6}])
        if self.release.has_saved_casts:
            self.await_reply("away/Sample/cousin", ":list", [{"sku": "cast", "qty": 7}])
        self.expect_found("Sample", "uptime?equal=%7B30,:minute%7D", "sample", tup(1800, ":second"))
        self.expect_found("Sample", "shade?equal=:green", "sample", ":green")
        self.expect_reply("early/Device/device", ":get", DEVICE)
        if self.release.has_typed_c:
            entries = [{"note": "rent", "cents": -500}, {"note": "interest", "cents": 3}]
            self.await_reply("early/Ledger/ledger", ":get", LEDGER | {"entries": entries})

    def ties(self) -> None:
        self.node.await_output("heard lamp\n", 2)
        self.node.call("early/Lamp/lamp", ":probe")
        wait_until(lambda: self.node.call("early/Lamp/lamp", ":get")["heard"] == 31, "a message by each tie")
        self.expect_reply("early/Lamp/lamp", ":get", {"heard": 31, "limits": LIMITS})
        self.node.await_output("heard candle\n")
        self.expect_reply("early/Candle/candle", ":get", 1)

    def fetches(self, requests: list[Request], has_orphans: bool) -> None:
        passed = passed_firsts_of_february()  # the node may have counted just before one
        bill = reminded("yearly", CRON_MS, ":bill", between(passed - 1, passed))
        self.expect_heard("early/Keeper/cron", tup(bill, 1, ATTEMPT_KEY))

        def outcome(name: str, response: dict[str, Any], message: Any, attempt: int = 1) -> Any:
            return tup(tup(":fetched", name, response, message), attempt, self.saved_key("fetch", name))

        def sent(name: str, path: str, signature: str | None = None) -> list[Any]:
            return ["PUT", path, b"pay \xff", "42", self.saved_key("fetch", name), signature]

        second = RESPONSE | {"attempts": 2}
        self.expect_heard("early/Keeper/waiting", outcome("waiting", second, TERM))
        self.expect_heard("early/Keeper/received", outcome("received", RESPONSE, ":fail", 2))
        started = tup(tup(":fetch_started", "stream", 2, ":start"), 0, "")
        line = tup(tup(":fetch_event", "stream", {"data": "paid", "name": "", "id": ""}, ":line"), 0, "")
        end = outcome("stream", second | {"body": ""}, ":end")
        self.expect_heard("early/Keeper/stream", started, line, end, earlier=1)
        wanted = [sent("waiting", "/waiting?a=1"), sent("stream", "/stream")]
        if self.release.has_signed_fetches:
            self.expect_heard("early/Keeper/signed", outcome("signed", second, ":done"))
            wanted.append(sent("signed", "/signed", "signed"))

        if has_orphans:
            self.node.await_output("dropping the fetches and cron reminders of a forgotten process")
        self.expect_heard("early/Keeper/orphan", value=":orphan", sets=1)
        names = "X-Order", "Idempotency-Key", "X-Signature"
        found = [[one.method, one.path, one.body, *map(one.headers.get, names)] for one in requests]
        expect_set("the requests", found, wanted)
