"""The durable load of the scenario `upgrade.rolling`, and its oracle. modules/upgrade_ledger.c describes the processes.

Every change has its own number. The clients record each one that a node acknowledges, and the ledgers must then hold
exactly those, once each. No request is retried, since a rolling restart promises that none fails.
"""
import itertools
import json
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import Any, Callable, Iterator, NamedTuple

from channel import Channel
from lanes import Lanes, Violation
from machines import Node, request, run, until

CLIENTS, CHANGES_PER_S = 4, 40
OPENED = 12  # ledgers before each step
POSTS_MAX = 5  # in one step of their sender
REMINDER_MAX_MS = 6000
PUBLIC_PORT = 8081
KINDS = ["call", "keyed", "repeat", "cast", "post", "reminder", "fetch", "hook"]

Row = list[Any]


class KeyedCall(NamedTuple):
    ledger: str
    number: int
    reply: int


def order_of(kind: str, number: int, n: int = 0, to: str = "") -> dict[str, object]:
    return {"kind": kind, "number": number, "n": n, "to": to}


def current_minute() -> int:
    return int(time.time() // 60)


class Ledgers:
    def __init__(self, lanes: Lanes, seed: int) -> None:
        self.lanes = lanes  # for its entries and its timeout
        self.dice = random.Random(seed)
        self.numbers = itertools.count(0, POSTS_MAX)
        self.changes = 0  # since the load last began; the clients may miscount it
        self.acknowledged: dict[str, list[tuple[str, int]]] = {}  # the kinds and numbers, by ledger
        self.keyed_calls: list[KeyedCall] = []
        self.cron_set: dict[str, tuple[int, int]] = {}  # the minutes before and after the call that has set it
        self.rows: dict[str, list[Row]] = {}  # as last read

    # ---- Requests ----

    def ask(self, path: str, message: object = None, key: str = "", port: int = 8080, entry: Node | None = None) -> Any:
        entry = entry or self.dice.choice(self.lanes.entries)
        status, body = request(entry.host, port, entry.token, path, message, self.lanes.timeout_ms, key)
        if status not in (200, 202):
            raise Violation(f"{path} with {message} through {entry.name} has failed with {status}: {body}")
        return json.loads(body or "null")

    def call(self, ledger: str, message: object, key: str = "", entry: Node | None = None) -> Any:
        return self.ask(f"/call/lanes/Ledger/{ledger}", message, key, entry=entry)

    def call_with_key(self, ledger: str, number: int, entry: Node | None = None) -> Any:
        """The order of the members differs from call to call."""
        members = [*order_of("keyed", number).items()]
        return self.call(ledger, dict(self.dice.sample(members, len(members))), f"k{number}", entry)

    def check_repeat(self, first: KeyedCall, reply: object) -> None:
        if reply != first.reply:
            raise Violation(f"the repeat of {first} is answered with {reply}")

    def change(self, kind: str, ledger: str) -> None:
        number, count, receiver = next(self.numbers), 1, ledger
        if kind == "repeat":
            first = self.dice.choice(self.keyed_calls)
            return self.check_repeat(first, self.call_with_key(first.ledger, first.number))
        if kind == "keyed":
            self.keyed_calls.append(KeyedCall(ledger, number, self.call_with_key(ledger, number)))
        elif kind == "hook":
            self.ask(f"/hooks/{ledger}", number, port=PUBLIC_PORT)
        elif kind == "cast":
            self.ask(f"/cast/lanes/Ledger/{ledger}", order_of(kind, number))
        elif kind == "post":
            count, receiver = self.dice.choice([1, POSTS_MAX]), self.dice.choice([*self.acknowledged])
            self.call(ledger, order_of(kind, number, count, receiver))
        else:
            self.call(ledger, order_of(kind, number, self.dice.randrange(REMINDER_MAX_MS)))
        self.acknowledged[receiver].extend([(kind, number + i) for i in range(count)])

    # ---- Load ----

    def open_more(self) -> None:
        """Adds ledgers whose first reminders, fetch and key are saved by the releases that run now."""
        for ledger in [f"l{len(self.acknowledged) + i}" for i in range(OPENED)]:
            self.acknowledged[ledger] = []
            before = current_minute()
            self.call(ledger, order_of("cron", 0))
            self.cron_set[ledger] = before, current_minute()
            for kind in "fetch", "keyed", "reminder":
                self.change(kind, ledger)

    @contextmanager
    def changed(self) -> Iterator[None]:
        """Makes changes of all kinds meanwhile, and for about a second before."""
        done = threading.Event()

        def change_until_done() -> None:
            while not done.wait(CLIENTS / CHANGES_PER_S):
                self.change(self.dice.choice(KINDS), self.dice.choice([*self.acknowledged]))
                self.changes += 1

        self.changes = 0
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(change_until_done) for _ in range(CLIENTS)]
            try:
                until("the load runs", lambda: self.changes >= CHANGES_PER_S or any(each.done() for each in clients))
                yield
            finally:
                done.set()
            for client in clients:
                client.result()

    def talk(self, ledger: str) -> None:
        """A client at each node must see all three in the presence, and hear each one's event once and in order."""
        with ExitStack() as stack:
            clients = [stack.enter_context(closing(Channel(node, f"lanes:Ledger:{ledger}")))
                       for node in self.lanes.entries]
            numbers = [next(self.numbers) for _ in clients]
            for client, number in zip(clients, numbers):
                client.push("append", number)
                self.acknowledged[ledger].append(("event", number))
            for client in clients:
                while len(client.present) < len(clients) or len(client.heard) < len(clients):
                    client.receive()
                if client.heard != [{"number": number} for number in numbers] or client.present != clients[0].present:
                    raise Violation(f"{client.name} has heard {client.heard} of {numbers}, and sees {client.present}")

    def repeat_keys(self, commands_for: Callable[[Node], list[list[str]]]) -> None:
        """Repeats the first and the latest keyed calls through each node, also with each `mesh call` that it gets."""
        for node in self.lanes.entries:
            for first in self.keyed_calls[:OPENED] + self.keyed_calls[-OPENED:]:
                self.check_repeat(first, self.call_with_key(first.ledger, first.number, node))
            commands = commands_for(node)
            for command, first in zip(commands, self.dice.sample(self.keyed_calls, len(commands))):
                order = f'%{{to: "", n: 0, number: {first.number}, kind: "keyed"}}'
                self.check_repeat(first, int(run(
                    *command, "lanes", "Ledger", first.ledger, order, f"--key=k{first.number}",
                    f"--node={node.name}", "--no-epmd", "--port=4370", f"--timeout-ms={self.lanes.timeout_ms}")))

    # ---- The oracle ----

    def differences(self, ledger: str, minute: int) -> Iterator[str]:
        """`minute` is the last one for which the cron reminder must have fired."""
        rows = self.rows[ledger] = self.call(ledger, "read")
        found = Counter((kind, number) for kind, number, *_ in rows if kind != "cron")
        expected = Counter(self.acknowledged[ledger])
        if lost := expected - found:
            yield f"{ledger} lacks {sorted(lost)}"
        if surplus := found - expected:
            yield f"{ledger} has a surplus of {sorted(surplus)}"
        fired = [number for kind, number, *_ in rows if kind == "cron"]
        if not any(fired == [*range(set_in + 1, max([minute, *fired]) + 1)] for set_in in self.cron_set[ledger]):
            yield f"the cron reminder of {ledger}, set in minute {self.cron_set[ledger]}, has fired for {fired} by {minute}"

    def tag_differences(self, node: Node) -> Iterator[str]:
        tags = self.ask("/find/lanes/Ledger/rows?limit=1000", entry=node)["matches"]
        found = {match["id"]: match["value"] for match in tags}
        for ledger, rows in self.rows.items():
            if found.get(ledger) != len(rows):
                yield f"{node.name} finds the tag {found.get(ledger)} for the {len(rows)} rows of {ledger}"

    def audit(self) -> None:
        """Waits for the posts, reminders and fetches that are on their way. Call it without load."""
        minute, problems = current_minute(), list[str]()

        def agree() -> bool:
            problems[:] = [problem for ledger in self.acknowledged for problem in self.differences(ledger, minute)]
            problems.extend(problem for node in self.lanes.entries for problem in self.tag_differences(node))
            return not problems

        try:
            until("the ledgers agree with their clients", agree, every_s=1)
        except TimeoutError:
            raise Violation("; ".join(problems[:10])) from None

    def check_export(self, export: bytes) -> None:
        """Notices the loss of a cron reminder that has not been due yet."""
        records = [json.loads(line) for line in export.splitlines()]
        if lost := {*self.cron_set} - {record["id"] for record in records if record["kind"] == "cron_reminder"}:
            raise Violation(f"the export lacks the cron reminders of {sorted(lost)}")

    def crossings(self) -> Counter[tuple[str, str, str]]:
        """Counts the rows by their kind, the release on which they began, and the one that handled them."""
        return Counter((kind, began, ended) for rows in self.rows.values() for kind, _, began, ended in rows)
