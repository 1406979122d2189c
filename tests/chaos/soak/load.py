"""The clients of the soak test, and the totals that they are entitled to. The modules are in modules/shop.c."""
import http.client
import itertools
import json
import random
import threading
import time
from collections import Counter, deque
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import closing
from typing import Any, Callable

import websocket

from machines import Node

TILLS = [f"t{number}" for number in range(32)]
PER_S = {"order": 20, "tip": 10, "repeat": 10, "visit": 20, "chat": 2}
LINES = 3  # that a client says in its room
RETRY_S = 25  # a call must succeed in this time, which keeps its attempts and its repeat within the life of a key
REPEAT_S = 20  # the highest age of a call that is repeated
TRANSIENT = {429, 502, 503, 504}
CLIENTS = 256


class Violation(Exception):
    pass


class Load:
    def __init__(self, nodes: list[Node], seed: int) -> None:
        self.nodes, self.seed = nodes, seed
        self.lock = threading.Lock()  # for the members below
        self.counts: Counter[str] = Counter()
        self.totals: dict[str, Counter[str]] = {till: Counter() for till in TILLS}
        self.answered: deque[tuple[float, str, object, str, object]] = deque(maxlen=500)

    def count(self, kind: str) -> None:
        with self.lock:
            self.counts[kind] += 1

    def operations(self) -> int:
        with self.lock:
            return sum(self.counts[kind] for kind in PER_S)

    # ---- Calls ----

    def attempt(self, node: Node, path: str, body: object, key: str | None) -> tuple[int, Any]:
        headers = {"Authorization": f"Bearer {node.token}", "Content-Type": "application/json"}
        with closing(http.client.HTTPConnection(node.host, 8080, timeout=RETRY_S)) as connection:
            connection.request("POST", f"/call/shop/{path}", json.dumps(body).encode(),
                               headers | ({"Idempotency-Key": key} if key else {}))
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def call(self, dice: random.Random, path: str, body: object, key: str | None = None) -> Any:
        """Retries through any node, as an application would."""
        deadline = time.monotonic() + RETRY_S
        while (outcome := self.attempt(dice.choice(self.nodes), path, body, key))[0] != 200:
            if outcome[0] not in TRANSIENT or time.monotonic() > deadline:
                raise Violation(f"{path} has failed with {outcome}")
            self.count("retry")
            time.sleep(0.2)
        return outcome[1]

    def call_once(self, dice: random.Random, path: str, body: object, key: str) -> Any:
        began = time.monotonic()
        reply = self.call(dice, path, body, key)
        with self.lock:
            self.answered.append((began, path, body, key, reply))
        return reply

    # ---- Operations ----

    def order(self, dice: random.Random, number: int) -> None:
        till, cents = dice.choice(TILLS), dice.randrange(1, 10000)
        if (placed := self.call_once(dice, f"Order/o{number}/place", [till, cents], f"k{number}")) != 1:
            raise Violation(f"the order o{number} was placed {placed} times")
        with self.lock:
            self.totals[till].update(placed=1, cents=cents, closed=1)

    def tip(self, dice: random.Random, number: int) -> None:
        till = dice.choice(TILLS)
        self.call_once(dice, f"Till/{till}/tip", [], f"k{number}")
        with self.lock:
            self.totals[till].update(tips=1)

    def repeat(self, dice: random.Random, _: int) -> None:
        """The order of a repeated call is often forgotten already."""
        with self.lock:
            recent = [call for call in self.answered if time.monotonic() - call[0] < REPEAT_S]
        if recent:
            path, body, key, first = dice.choice(recent)[1:]
            if (reply := self.call(dice, path, body, key)) != first:
                raise Violation(f"{path} has answered the key {key} with {first}, and then with {reply}")

    def visit(self, dice: random.Random, number: int) -> None:
        if (echo := self.call(dice, f"Visit/v{number}/enter", number)) != number:
            raise Violation(f"the visit v{number} has answered {echo}")

    def chat(self, dice: random.Random, number: int) -> None:
        """A client gets each line once and in order, or learns that its join is lost. Half of them vanish."""
        node, room = dice.choice(self.nodes), f"shop:Room:r{number}"
        socket = websocket.create_connection(f"ws://{node.host}:8080/socket/websocket?vsn=2.0.0", timeout=RETRY_S,
                                             header=[f"Authorization: Bearer {node.token}"], suppress_origin=True)

        def exchange(ref: str, event: str, awaited: str) -> Any:
            """Returns the payload of the awaited event, or None after a failure."""
            socket.send(json.dumps(["join", ref, room, event, {}]))
            while True:
                name, payload = json.loads(socket.recv())[3:]
                if name == "phx_error" or (name == "phx_reply" and payload["status"] != "ok"):
                    return None
                if name == awaited:
                    return payload

        try:
            if exchange("join", "phx_join", "phx_reply") is None:
                return
            for line in range(1, LINES + 1):
                if (said := exchange(f"say{line}", "say", "said")) is None:
                    return
                if said["line"] != line:
                    raise Violation(f"{room} has broadcast {said} in place of line {line}")
            if dice.randrange(2):
                exchange("leave", "phx_leave", "phx_close")
            self.count("whole chat")
        finally:
            socket.shutdown()

    # ---- The run ----

    def operate(self, kind: str, number: int) -> None:
        operation: Callable[[random.Random, int], None] = getattr(self, kind)
        operation(random.Random(f"{self.seed}/{number}"), number)
        self.count(kind)

    def run(self, quiet: threading.Event) -> None:
        """Keeps the pace until `quiet` is set. While all clients wait it pauses, and does not catch up afterwards."""
        dice, interval_s = random.Random(self.seed), 1 / sum(PER_S.values())
        pending: set[Future[None]] = set()
        due = time.monotonic()
        with ThreadPoolExecutor(CLIENTS) as pool:
            for number in itertools.count():
                due = max(due + interval_s, time.monotonic() - 1)
                if quiet.wait(max(0, due - time.monotonic())):
                    break
                for done in [each for each in pending if each.done()]:
                    pending.remove(done)
                    done.result()
                if len(pending) < CLIENTS:
                    pending.add(pool.submit(self.operate, dice.choices([*PER_S], [*PER_S.values()])[0], number))
        for done in pending:
            done.result()

    def differences(self) -> list[str]:
        """Compares the tills with what their clients were told."""
        dice = random.Random(self.seed)
        found = {till: self.call(dice, f"Till/{till}/read", []) for till in TILLS}
        return [f"the till {till} has {found[till]}, and not {dict(self.totals[till])}" for till in TILLS
                if +Counter(found[till]) != self.totals[till]]
