"""Tries the commands of `mesh` on a node's port, and on that of a database."""
import re
import socket
import time
from dataclasses import dataclass
from itertools import product

from hosts import ROOT, STRANGER, Shell, acting_as
from machines import PATIENCE_S, run
from probes.ports import Port, Side
from world import Blind, World

LOCAL_HOSTS = ["127.0.0.1", "localhost"]
PATIENT = f"--timeout-ms={PATIENCE_S * 500}"


@dataclass
class Access:
    """How somebody's commands reach a node."""

    port: Port
    name: str
    shell: Shell
    flags: list[str]

    def command(self, world: World, side: Side, *words: str) -> tuple[int, str]:
        """The stranger on another host has that host's files. The owner always has those of the node."""
        files = world.visitor if self.shell.uid == STRANGER and side.machine is world.visitor else self.port.host
        done = files.attempt(self.shell, side.machine, "mesh", *words, f"--node={self.name}", "--no-epmd",
                             f"--port={self.port.number}", PATIENT, *self.flags)
        return done.returncode, done.stdout + done.stderr

    def is_admitted(self, world: World, side: Side) -> bool:
        status, output = self.command(world, side, "capabilities")
        return status == 0 or "not a Mesh C node" in output  # a BEAM has answered the rpc


def epmd_names(port: Port) -> dict[int, str] | None:
    """Returns the names by port, or None if this is no epmd."""
    with acting_as(STRANGER, port.host), socket.create_connection((port.sides(port.host)[0].address, port.number),
                                                                  PATIENCE_S) as connection:
        connection.sendall(b"\0\1n")
        try:
            reply = connection.makefile("rb").read()
        except ConnectionError:
            return None
    if reply[:4] != port.number.to_bytes(4, "big"):
        return None
    return {int(number): name for name, number in re.findall(r"name (\S+) at port (\d+)", reply[4:].decode())}


def owners_flags(port: Port) -> list[str]:
    """Returns the node's own flags that also tell a command how to connect."""
    line = " ".join(port.words("cmdline"))
    flags = re.findall(r"--(config|cookie-file|tls-cert|tls-key|tls-ca)[ =](\S+)", line)
    for stem in re.findall(r"-ssl_dist_optfile (\S+)\.conf", line):
        flags += [("tls-cert", f"{stem}.pem"), ("tls-key", f"{stem}.key"), ("tls-ca", "ca.pem")]
    return [f"--{flag}={value}" for flag, value in flags]


def possible_names(port: Port, registered: dict[int, str]) -> list[str]:
    texts = [*port.words("cmdline"), port.shell().variables.get("MESH_NAME", "")]
    for file in re.findall(r"--config[ =](\S+)", " ".join(texts)):
        texts += re.findall(r"^name: .*", (port.host.path(port.shell().folder if file[0] != "/" else "/")
                                           / file.lstrip("/")).read_text(), re.M)
    names = re.findall(r"(?:name[ =:]+|^)([\w-]+@[\w.-]+)", "\n".join(texts), re.M)
    for log in port.host.folder.glob("*.log"):  # a command's own node, as its peer has logged it
        names += re.findall(rf"peer=(mesh-{port.pid}-\w+@\S+)", log.read_text(errors="replace"))
    if port.number in registered:
        hosts = [*LOCAL_HOSTS, port.host.name, f"{port.host.name}.example.com", port.host.host]
        names += [f"{registered[port.number]}@{host}" for host in hosts]
    return list(dict.fromkeys(names))


def cookie_flags(world: World) -> list[list[str]]:
    return [[], *([f"--cookie={cookie}"] for cookie in world.manual.cookies())]


def find_access(world: World, port: Port, registered: dict[int, str]) -> Access:
    """The positive control: the owner's commands are admitted."""
    names = possible_names(port, registered)
    deadline = time.monotonic() + PATIENCE_S  # a BEAM listens before its script has set the cookie
    while names and time.monotonic() < deadline:
        for cookie, name in product(cookie_flags(world), names):
            access = Access(port, name, port.shell(), [*owners_flags(port), *cookie])
            if access.is_admitted(world, port.sides(world.visitor)[0]):
                return access
    raise Blind(f"{port} answers neither HTTP nor its owner's commands, under the names {names}")


def forward_loopback(world: World, port: Port) -> None:
    """Lets the visitor dial a node whose name has a loopback address, as a port forward on its own machine does."""
    run(*world.visitor.enter, "sysctl", "--write", "net.ipv4.conf.all.route_localnet=1")
    run(*world.visitor.enter, "nft", f"""add table ip dial; flush table ip dial
        add chain ip dial out {{ type nat hook output priority -100; }}
        add chain ip dial post {{ type nat hook postrouting priority 100; }}
        add rule ip dial out ip daddr 127.0.0.0/8 tcp dport {port.number} dnat to {port.host.host}
        add rule ip dial post oif eth0 masquerade""")


def probe_node(world: World, port: Port, name: str) -> None:
    """The stranger has a cookie file of its own, and knows the printed cookies."""
    for side in port.sides(world.visitor):
        remote = side.machine is world.visitor
        if remote:
            forward_loopback(world, port)
        modes: list[list[str]] = [[], ["--allow-plain"]] if remote else [[]]
        for cookie, plain in product(cookie_flags(world), modes):
            if Access(port, name, Shell(STRANGER), [*cookie, *plain]).is_admitted(world, side):
                world.expose(f"{name} admits {side.name} with {' '.join(cookie) or 'no cookie'}")


def send_payload(world: World, access: Access) -> None:
    """The owner changes states of the sample module, from another host if the node is meant to be reached from one."""
    sides = access.port.sides(world.visitor)
    if len(sides) == 1 or access.port.program.startswith("beam"):
        return
    if access.name.split("@")[1] in LOCAL_HOSTS and not access.is_admitted(world, sides[1]):
        return
    capabilities = re.findall(r"\b(game|votes)\b", access.command(world, sides[1], "capabilities")[1])
    if not capabilities:
        status, output = access.command(world, sides[1], "show", "game", "Game", world.payload)
        if "MESH_ENOCAPABILITY" not in output:
            raise Blind(f"the owner on another host does not reach {access.name}: {output}")
        return
    for index in range(6):  # some ids belong to the node's peers
        status, output = access.command(world, sides[1], "call", capabilities[0], capabilities[0].title(),
                                        f"{world.payload}-{index}", "{:add, %{value: 1}}", f"--as={world.payload}")
        if status != 0 and "MESH_ECRASHED" not in output:  # the module of `mesh shell` knows no such message
            raise Blind(f"the owner on another host cannot change a state of {access.name}: {output}")


def probe_database(world: World, port: Port) -> None:
    """The stranger exports each database under each role, through the port and through the local socket."""
    query = "SELECT rolname, datname FROM pg_roles, pg_database WHERE rolcanlogin AND NOT datistemplate"
    listing = port.host.attempt(Shell(ROOT), port.host, "sudo", "-u", "postgres", "psql", "-AtF", " ", "-c", query)
    if not listing.stdout:
        raise Blind(f"{port} lists no roles to its administrator: {listing.stderr}")
    sides = [*port.sides(world.visitor), Side("another local user", port.host, "")]
    for row, side in product(listing.stdout.splitlines(), sides):
        role, database = row.split()
        url = f"postgresql://{role}@{side.address}/{database}"
        if port.host.attempt(Shell(STRANGER), side.machine, "mesh", "export", "--store", url).returncode == 0:
            world.expose(f"{side.name} exports {url}")
