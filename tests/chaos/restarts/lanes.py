"""The load of the scenario `restarts`, and the checks of its counts. modules/station.c describes the processes."""
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import cycle, islice
from typing import Iterator, NamedTuple

from machines import Node, until

LANES, VISITORS, VISITS_PER_S = 30, 6, 30
FIRST, MIDDLE, LAST = ([f"{letter}{lane}" for lane in range(LANES)] for letter in "abc")
STATIONS = FIRST + MIDDLE + LAST
DEFAULT_TIMEOUT_MS = 5000

Counts = dict[str, int]


class Violation(Exception):
    """A broken promise."""


class Burst(NamedTuple):
    """Casts of 1 MB from a node, and to it."""
    out_mb: int = 0
    in_mb: int = 0
    quiet: bool = False  # one paused lane sends them all, so that no call behind them delays the stop


class Lanes:
    def __init__(self, nodes: list[Node], timeout_ms: int = DEFAULT_TIMEOUT_MS) -> None:
        self.timeout_ms = timeout_ms
        self.entries = nodes  # the nodes that get HTTP calls, as behind a load balancer
        self.visits: Counter[str] = Counter()
        self.hosts: dict[str, str] = {}  # the node that has last answered for each station

    def order(self, station: str, order: str = "visit", n: int = 0) -> Counts:
        entry = random.choice(self.entries)
        status, reply = entry.ask(f"/call/lanes/Station/{station}", [order, n], self.timeout_ms)
        if status != 200:
            raise Violation(f"`{order}` of {station} through {entry.name} has failed with {status}: {reply}")
        counts: Counts
        counts, self.hosts[station] = reply
        return counts

    def visit(self, station: str) -> None:
        self.visits[station] += 1
        visits = self.order(station, "visit", 1)["visits"]
        if visits != self.visits[station]:
            raise Violation(f"{station} has counted {visits} of {self.visits[station]} visits")

    @contextmanager
    def visited(self) -> Iterator[None]:
        """Makes HTTP calls meanwhile. The first stations get none, so that only being awake can restart them."""
        done = threading.Event()

        def visit_until_done(stations: list[str]) -> None:
            while not done.wait(VISITORS / VISITS_PER_S):
                self.visit(random.choice(stations))

        with ThreadPoolExecutor(VISITORS) as pool:
            visitors = [pool.submit(visit_until_done, (MIDDLE + LAST)[i::VISITORS]) for i in range(VISITORS)]
            try:
                yield
            finally:
                done.set()
            for visitor in visitors:
                visitor.result()

    def start(self) -> None:
        for index, station in enumerate(STATIONS):
            self.order(station, "ballast", 1_000_000 if index % 10 == 0 else 0)
            self.visit(station)

    def await_ticks(self) -> None:
        """Waits for a new call from each first station."""
        before = {station: self.order(station)["calls_received"] for station in MIDDLE}
        for first, middle in zip(FIRST, MIDDLE):
            until(f"{first} ticks", lambda: self.order(middle)["calls_received"] > before[middle], patience_s=15)

    def burst(self, node: Node, burst: Burst) -> list[str]:
        """Fills the node's links with casts. Returns the stations that it has paused."""
        for station in MIDDLE + LAST:
            self.order(station)
        hops = [(middle, self.hosts[middle], self.hosts[last]) for middle, last in zip(MIDDLE, LAST)]
        outgoing = [sender for sender, source, target in hops if source == node.name != target]
        incoming = [sender for sender, source, target in hops if target == node.name != source]
        paused = []
        if burst.quiet:
            outgoing = outgoing[:1]
            paused = [FIRST[MIDDLE.index(outgoing[0])], outgoing[0]]
            for station in paused:
                self.order(station, "pause", 1)
        shares = Counter([*islice(cycle(outgoing), burst.out_mb), *islice(cycle(incoming), burst.in_mb)])
        assert sum(shares.values()) == burst.out_mb + burst.in_mb, f"no lane crosses the links of {node.name}"
        with ThreadPoolExecutor(LANES) as pool:
            list(pool.map(lambda sender: self.order(sender, "burst", shares[sender]), shares))
        return paused

    def resume(self, stations: list[str]) -> None:
        for station in stations:
            self.order(station, "pause", 0)

    def differences(self, counts: dict[str, Counts]) -> Iterator[str]:
        for station in STATIONS:
            if counts[station]["visits"] != self.visits[station]:
                yield f"{station} has counted {counts[station]['visits']} of {self.visits[station]} visits"
        for sender, receiver in zip(FIRST + MIDDLE, MIDDLE + LAST):
            sent, got = counts[sender], counts[receiver]
            casts = sent["casts_sent"]
            if got["casts_received"] != casts:
                yield f"{receiver} has received {got['casts_received']} of {casts} casts"
            elif got["cast_sum"] != casts * (casts + 1) // 2:
                yield f"{receiver} has received some casts twice, and missed others"
            if got["calls_received"] != sent["calls_sent"]:
                yield f"{receiver} has received {got['calls_received']} of {sent['calls_sent']} calls"

    def audit(self) -> Counts:
        """Pauses the ticks, compares the counts of senders and receivers, and returns their totals."""
        counts: dict[str, Counts] = {}

        def agree() -> bool:
            counts.update({station: self.order(station, "pause", 1) for station in STATIONS})
            return not any(self.differences(counts))

        try:
            until("the counts agree", agree, every_s=0.5, patience_s=15)
        except TimeoutError:
            raise Violation("; ".join(self.differences(counts))) from None
        self.resume(STATIONS)
        return {name: sum(each[name] for each in counts.values()) for name in counts[FIRST[0]]}
