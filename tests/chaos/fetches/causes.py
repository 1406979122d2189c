"""Checks that every failed attempt has a cause. "Exactly one outcome" cannot see a request that its node has cut.

The provider's fault, a timeout, a kill, a partition and the deadline of a stop or a move are causes. The end of an
activation is one only for a stream, or if the process then moves. A join, a drain or a reload is none by itself.
"""
import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator

from judge import Fetch, Outcome
from provider import FAILURES, Send

HALF_DRAIN_S = 2.5
SILENCE_S = 2.0  # of fetcher.c
SAVE_S = 1.5  # from the end of a response until its outcome is saved
SETTLE_S = 5.0  # after a partition, until each process runs once
REBALANCE_S = 40.0  # after a change of the members, until the last shard has moved
SLACK_S = 0.5  # between an event in a node and its time at the provider


@dataclass
class Fault:
    """Times are those of time.time()."""
    kind: str  # "kill", "split", "nginx", "stop" or "move"
    host: str
    began: float
    ended: float


@dataclass
class Exit:
    """An activation has crashed."""
    process: str
    host: str
    at: float


def read_exits(log: Path, host: str) -> list[Exit]:
    lines = re.findall(rb"fetcher: (\w+) has crashed at (\d+)\n", log.read_bytes())
    return [Exit(process.decode(), host, int(at_ms) / 1000) for process, at_ms in lines]


class Causes:
    def __init__(self, faults: list[Fault], exits: list[Exit]) -> None:
        self.faults, self.exits = faults, exits
        self.counts: Counter[str] = Counter()

    def during(self, kind: str, began: float, ended: float, host: str = "") -> list[Fault]:
        """Returns the faults that overlap a period, on one host or on any."""
        after_s = {"split": SETTLE_S, "move": REBALANCE_S}.get(kind, 0)
        return [f for f in self.faults
                if f.kind == kind and host in ("", f.host) and f.began <= ended and began <= f.ended + after_s]

    def has_crashed(self, fetch: Fetch, host: str, began: float, ended: float) -> bool:
        return any((e.process, e.host) == (fetch.process, host) and began <= e.at <= ended for e in self.exits)

    def is_overdue(self, kind: str, send: Send, host: str = "") -> bool:
        """Whether a request was still open at half of drain-ms."""
        return any(send.ended + SLACK_S >= max(fault.began, send.began) + HALF_DRAIN_S
                   for fault in self.during(kind, send.began, send.ended, host))

    def of_loss(self, fetch: Fetch, send: Send, next_host: str) -> str:
        """Returns why a node may have cut a request or lost its response, or "". next_host: where the fetch went on."""
        period = send.began - SLACK_S, send.ended + (0 if send.is_cut else SAVE_S)
        has_moved = next_host != send.host and bool(self.during("move", *period))
        has_crashed = self.has_crashed(fetch, send.host, period[0], period[1] + SLACK_S)
        causes = {
            "kill": self.during("kill", *period, send.host),
            "partition": self.during("split", *period) or (has_moved and self.during("kill", *period)),
            "deadline of a stop": self.is_overdue("stop", send, send.host),
            "deadline of a move": send.streams and self.is_overdue("move", send),
            "crash of a stream": send.streams and has_crashed,
            "crash during a move": has_moved and has_crashed}
        return next((cause for cause, holds in causes.items() if holds), "")

    def of_failure(self, send: Send) -> str:
        if send.answer in FAILURES or self.during("nginx", send.began, send.ended + SLACK_S):
            return "provider"
        return "timeout" if send.longest_pause + SLACK_S >= SILENCE_S else ""

    def check_sends(self, fetch: Fetch, sends: list[Send]) -> Iterator[str]:
        outcome = fetch.outcome
        for number, send in enumerate(sends, 1):
            is_last = number == len(sends)
            if is_last and (outcome is None or outcome.status in (200, 400)):
                self.count_survival(fetch, send)
                return
            is_unknown = is_last and outcome is not None and outcome.error == "unknown" and outcome.attempts == number
            next_host = outcome.host if is_last and outcome is not None else sends[number].host
            cause = ("" if is_unknown else self.of_failure(send)) or self.of_loss(fetch, send, next_host)
            self.counts[cause or "none"] += 1
            if not cause:
                yield f"send {number} has failed without a cause: {send}"

    def has_moved_before_send(self, crash: Exit, sends: list[Send], outcome: Outcome) -> bool:
        """Whether a process crashed during a move while the provider had no request, and went on elsewhere."""
        send = next((send for send in sends if send.ended >= crash.at), None)
        return (send or outcome).host != crash.host and bool(self.during("move", crash.at, crash.at))

    def check_unsent(self, fetch: Fetch, sends: list[Send]) -> Iterator[str]:
        """A kill uses up one claim, and so does a crash that cuts a request on its way. Without nginx, or between two
        sides, any number may go."""
        if fetch.outcome is None or fetch.outcome.attempts <= len(sends):
            return
        unsent, period = fetch.outcome.attempts - len(sends), (fetch.began - SLACK_S, fetch.outcome.at)
        crashes = sum(fetch.streams or self.has_moved_before_send(e, sends, fetch.outcome)
                      for e in self.exits if e.process == fetch.process and period[0] <= e.at <= period[1])
        losses = len(self.during("kill", *period)) + crashes
        if unsent <= losses or any(self.during(k, *period) for k in ("nginx", "split")):
            self.counts["not sent"] += unsent
        else:
            yield f"{unsent} attempts were used up without a request and without a cause"

    def count_survival(self, fetch: Fetch, send: Send) -> None:
        if fetch.outcome is not None and not send.streams:
            self.counts["outlived a crash"] += self.has_crashed(fetch, send.host, send.began, send.ended)
            self.counts[f"outlived a {fetch.twist}"] += fetch.twist in ("drain", "join")

    def check(self, fetches: dict[str, Fetch], sends: dict[str, list[Send]]) -> Iterator[str]:
        for name, fetch in fetches.items():
            own = sends.get(name, [])
            yield from (f"{name} of {fetch.process}: {why}: {fetch.outcome}"
                        for why in (*self.check_sends(fetch, own), *self.check_unsent(fetch, own)))
