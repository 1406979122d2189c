"""The network of one set-up: its hosts, a visitor's machine, and the exposures that the probes have found."""
import secrets
from pathlib import Path

from hosts import Host
from machines import HUB, enter_private_network, launch
from manual import Manual
from probes.packets import Capture


class Blind(Exception):
    """A positive control has failed, so the silence of a probe would prove nothing."""


class World:
    def __init__(self, manual: Manual, build: Path, folder: Path) -> None:
        enter_private_network()
        self.manual, self.build, self.folder = manual, build, folder
        self.capture = Capture()
        self.payload = f"payload-{secrets.token_hex(6)}"  # the owner's data
        self.secrets: set[str] = set()  # the owner's cookies, tokens and passwords
        self.exposures: list[str] = []
        self.hosts: list[Host] = []
        self.visitor = Host("visitor", folder, manual.tree, build)

    def host(self, name: str = "one") -> Host:
        if all(host.name != name for host in self.hosts):
            self.hosts.append(Host(name, self.folder, self.manual.tree, self.build))
        return next(host for host in self.hosts if host.name == name)

    def serve_names(self, *records: str) -> None:
        """Starts the hosts' name server, with records as options of dnsmasq."""
        launch(self.folder / "dns.log", "dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts",
               "--local=/#/", "--bind-interfaces", f"--listen-address={HUB}", *records)

    def secret(self) -> str:
        """Returns what a careful reader puts in the place of PASSWORD or of a key."""
        secret = secrets.token_hex(32)
        self.secrets.add(secret)
        return secret

    def expose(self, text: str) -> None:
        if text not in self.exposures:
            self.exposures.append(text)
