"""Calls through the Service mesh-http, whose every reply is checked."""
import http.client
import secrets
import select
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum

from checks import Repeater, eventually, require, stop_all
from installation import Installation
from pods import HEADERS, HTTP_ERRORS

IDS = 8  # of each caller
PAUSE_S = 0.15


class Harm(Enum):
    """What a step may do to calls. No step may lose or repeat a durable addition."""
    NONE = "none"
    FAILURES = "calls may fail"
    LOSSES = "calls may fail, and non-durable additions be lost"


class Caller:
    """Adds 1 to each of its counters in turn. It never repeats a call."""

    def __init__(self, address: str, module: str, keeps_connection: bool, harm: Harm) -> None:
        self.module, self.keeps_connection, self.harm = module, keeps_connection, harm
        self.connection = http.client.HTTPConnection(address, timeout=30)
        self.prefix = secrets.token_hex(4)
        self.totals: Counter[str] = Counter()
        self.unanswered: Counter[str] = Counter()  # additions that may have happened, or still happen
        self.answered = self.failed = 0
        self.faults: list[str] = []

    def note(self, name: str, fault: str) -> None:
        connection = "kept" if self.keeps_connection else "fresh"
        self.faults.append(f"{time.strftime('%T')} {self.module} {name}, on a {connection} connection: {fault}")

    def post(self, name: str) -> int:
        # Like any pool, it drops a connection that the server has closed meanwhile.
        if self.connection.sock and (not self.keeps_connection or select.select([self.connection.sock], [], [], 0)[0]):
            self.connection.close()
        self.connection.request("POST", f"/call/game/{self.module}/{name}", '["add", 1]', HEADERS)
        response = self.connection.getresponse()
        body = response.read().decode()
        if response.status != 200:
            raise http.client.HTTPException(f"{response.status} {body}")
        return int(body)

    def call(self) -> None:
        name = f"{self.prefix}-{(self.answered + self.failed) % IDS}"
        try:
            total = self.post(name)
        except HTTP_ERRORS as error:
            self.connection.close()
            self.failed += 1
            self.unanswered[name] += not isinstance(error, ConnectionRefusedError)
            if self.harm is Harm.NONE:
                self.note(name, repr(error))
            return
        others = total - self.totals[name] - 1
        if 0 <= others <= self.unanswered[name]:
            self.unanswered[name] -= others
        elif self.harm is not Harm.LOSSES or self.module == "Durable":
            self.note(name, f"the total {total} follows {self.totals[name]}")
        self.totals[name] = total
        self.answered += 1


def await_rounds(callers: list[Caller]) -> None:
    """Waits until each caller has had as many further replies as it has counters."""
    targets = {caller: caller.answered + IDS for caller in callers}
    eventually(lambda: require(all(c.answered >= target for c, target in targets.items()), "calls are not answered"))


def check_service(address: str) -> None:
    """The Service of a new installation has no endpoints until kube-proxy has learned of them."""
    caller = Caller(address, "Durable", False, Harm.NONE)
    caller.call()
    require(not caller.faults, f"the Service does not answer: {caller.faults}")


@contextmanager
def calls(site: Installation, harm: Harm = Harm.NONE, starting: bool = False) -> Iterator[None]:
    """Calls during the block, which must leave the cluster serving, as it must find it unless it is `starting`."""
    address = site.address_of("mesh-http")
    if not starting:
        eventually(lambda: check_service(address))
    callers = [Caller(address, module, keeps, harm) for module in ("Durable", "Plain") for keeps in (False, True)]
    repeaters = [Repeater(caller.call, PAUSE_S) for caller in callers]
    try:
        if not starting:
            await_rounds(callers)
        yield
        await_rounds(callers)
    finally:
        stop_all(repeaters)
    faults = sorted(fault for caller in callers for fault in caller.faults)
    require(not faults, "\n  ".join([f"{len(faults)} calls went wrong:", *faults[:20]]))
    site.counts["checked replies"] += sum(caller.answered for caller in callers)
