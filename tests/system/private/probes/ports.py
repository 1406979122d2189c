"""Asks the kernel which TCP ports a host has opened, and which programs hold them."""
import re
from dataclasses import dataclass
from pathlib import Path

from hosts import Host, Shell
from machines import Machine, run


@dataclass(frozen=True)
class Side:
    """A machine from which a port is tried, and the port's address from there."""

    name: str
    machine: Machine
    address: str


@dataclass
class Port:
    host: Host
    address: str
    number: int
    program: str
    pid: int

    def __str__(self) -> str:
        return f"{self.program} at {self.address}:{self.number} on {self.host.name}"

    def is_loopback(self) -> bool:
        return self.address.startswith("127.") or self.address == "::1"

    def sides(self, visitor: Machine) -> list[Side]:
        everywhere = self.address in ("*", "0.0.0.0", "::")
        local = Side("another local user", self.host, "127.0.0.1" if everywhere else self.address)
        return [local] if self.is_loopback() else [local, Side("another host", visitor, self.host.host)]

    def words(self, file: str) -> list[str]:
        return Path(f"/proc/{self.pid}/{file}").read_text(errors="replace").split("\0")

    def shell(self) -> Shell:
        """Returns the shell from which the program was started."""
        process = Path(f"/proc/{self.pid}")
        uid = int(re.findall(r"^Uid:\s+(\d+)", (process / "status").read_text(), re.M)[0])
        variables = dict(entry.split("=", 1) for entry in self.words("environ") if re.match(r"(HOME|MESH_\w+)=", entry))
        return Shell(uid, str((process / "cwd").readlink()), variables)


def open_ports(host: Host) -> list[Port]:
    listing = run(*host.enter, "ss", "--no-header", "--tcp", "--listening", "--numeric", "--processes").decode()
    rows = re.findall(r'^LISTEN +\d+ +\d+ +\[?(\S+?)\]?:(\d+) .*\("(.*?)",pid=(\d+)', listing, re.M)
    ports = [Port(host, address, int(number), program, int(pid)) for address, number, program, pid in rows]
    # A program with a socket for each version of IP is tried once.
    return [port for port in ports if ":" not in port.address or not any(
        ":" not in other.address and (other.pid, other.number, other.is_loopback()) == (
            port.pid, port.number, port.is_loopback()) for other in ports)]
