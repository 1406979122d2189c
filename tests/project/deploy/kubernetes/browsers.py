"""Live clients of one process, on WebSockets through the Service mesh-public. Like Phoenix's client, they connect and
join again by themselves."""
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from checks import Failure, Repeater, eventually, require, stop_all
from counter import Client
from installation import Installation

ADDRESS = "game:Game:main"
BROWSERS = 4
PAUSE_S = 0.5
SILENCE_S = 30  # after which a browser gives up its socket


class Browser:
    """Adds 1 at each step while `adding` is set. It learns the total only from its joins and from events."""

    def __init__(self, site: Installation, token: str) -> None:
        self.site, self.token = site, token
        self.client: Client | None = None
        self.adding = True
        self.joined = False
        self.total = self.joins = self.sent = self.confirmed = 0
        self.faults: list[str] = []

    def ask(self, client: Client, event: str, payload: object) -> Any:
        """Handles events until the reply comes. Returns its response, or None if it is an error."""
        client.send("1", event, payload)
        while True:
            name, body = client.receive()
            if name == "phx_reply":
                return body["response"] if body["status"] == "ok" else None
            if name == "phx_error":
                self.joined = False
                if event != "heartbeat":  # the reply may never come, or be taken for that of the next push
                    raise ConnectionError("the join was lost during a push")
            elif name == "changed":
                if body["total"] != self.total + 1:
                    self.faults.append(f"the event {body['total']} follows {self.total}")
                self.total = body["total"]
            else:
                self.faults.append(f"an unexpected {name}: {body}")

    def join(self, client: Client) -> None:
        response = self.ask(client, "phx_join", {})
        if response is not None:
            if response["total"] < self.total:
                self.faults.append(f"a join finds {response['total']} after {self.total}")
            self.total, self.joined = response["total"], True
            self.joins += 1

    def step(self) -> None:
        try:
            if self.client is None:
                url = f"ws://{self.site.address_of('mesh-public')}/socket/websocket?token={self.token}"
                self.client = Client(url, ADDRESS, SILENCE_S)
            self.ask(self.client, "heartbeat", {})
            if not self.joined:
                self.join(self.client)
            elif self.adding:
                self.sent += 1
                self.confirmed += self.ask(self.client, "add", {"value": 1}) is not None
        except (OSError, Failure):  # the Service itself may be absent
            if self.client:
                self.client.close()
            self.client, self.joined = None, False


class Browsers:
    def __init__(self, site: Installation) -> None:
        self.site = site
        token = self.mesh("token", "ada", "--config=/etc/mesh/mesh.yml", f"--topic={ADDRESS}")
        self.all = [Browser(site, token) for _ in range(BROWSERS)]

    def mesh(self, *arguments: str) -> str:
        return self.site.kubectl("exec", self.site.ready_pod().name, "--", "mesh", *arguments)

    def check_totals(self) -> None:
        total = int(self.mesh("call", *ADDRESS.split(":"), ":read"))
        seen = [browser.total if browser.joined else None for browser in self.all]
        require(seen == [total] * BROWSERS, f"the total is {total}, but the live clients have {seen}")

    def check_current(self) -> None:
        """Each adds once more. Then all must have the process's total, which must have every confirmed addition."""
        before = {browser: browser.confirmed for browser in self.all}
        eventually(lambda: require(all(b.confirmed > n for b, n in before.items()), "a live client cannot add"))
        for browser in self.all:
            browser.adding = False
        eventually(self.check_totals, pause_s=2)
        confirmed = sum(browser.confirmed for browser in self.all)
        total, sent = max(browser.total for browser in self.all), sum(browser.sent for browser in self.all)
        require(confirmed <= total <= sent, f"the total is {total}, after {confirmed} of {sent} confirmed additions")
        faults = [fault for browser in self.all for fault in browser.faults]
        require(not faults, f"live clients: {faults[:20]}")
        for browser in self.all:
            browser.adding = True
        self.site.counts["times that a live client ended up current"] += BROWSERS


@contextmanager
def browsers(site: Installation) -> Iterator[Browsers]:
    """Keeps them connected during the block. They must be current at both of its ends."""
    live = Browsers(site)
    repeaters = [Repeater(browser.step, PAUSE_S) for browser in live.all]
    try:
        live.check_current()
        yield live
        live.check_current()
    finally:
        stop_all(repeaters)
    site.counts["repeated joins"] += sum(browser.joins - 1 for browser in live.all)
