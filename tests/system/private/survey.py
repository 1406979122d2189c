"""The promise: a stranger reads and changes nothing, from another host or as another user of the owner's.

A stranger has no secret, but knows all that the repository prints. Only /health, /live, /metrics, the names in epmd,
and hooks or logins that a set-up opens on purpose may answer. Every probe first shows that it works for the owner.
"""
import socket
from collections.abc import Callable

from hosts import OWNER, acting_as
from machines import until
from probes import commands, files, routes
from probes.ports import Port, open_ports
from world import Blind, World


def survey(world: World, ports: int = 1, store: bool = False, include: Callable[[Port], bool] = lambda _: True,
           names: dict[str, str] | None = None) -> None:
    """Probes all hosts. They must have at least that many ports of nodes or of HTTP, and a store if `store` is set.

    `names` has the nodes, by address, whose cookie not even their owner knows.
    """
    for host in world.hosts:
        files.learn_secrets(world, host)
    probed = sum(survey_ports(world, list(filter(include, open_ports(host))), names or {}) for host in world.hosts)
    if probed < ports:
        raise Blind(f"the set-up has {probed} ports instead of {ports}")
    if not any([files.learn_secrets(world, host) for host in world.hosts]) and store:
        raise Blind("the search of the files finds no store")
    for host in world.hosts:
        files.probe_files(world, host)
    files.probe_arguments(world)
    survey_packets(world)


def survey_ports(world: World, ports: list[Port], names: dict[str, str]) -> int:
    """Gives each port to the probe of its protocol. Returns the number of those of nodes and of HTTP."""
    registered: dict[int, str] = {}
    nodes, web = [], 0
    for port in ports:
        if port.program == "postgres":
            commands.probe_database(world, port)
        elif port.program.startswith("python"):  # a demo's login without passwords, or its stand-in for a service
            if not port.is_loopback():
                world.expose(f"{port} serves other hosts")
        elif port.program.startswith("beam"):
            nodes.append(port)
        elif (tls := routes.speaks_tls(world, port)) is not None:
            routes.probe_routes(world, port, tls)
            web += 1
        elif (listed := commands.epmd_names(port)) is not None:
            registered |= listed
        else:
            nodes.append(port)
    for port in nodes:
        if port.address in names:
            commands.probe_node(world, port, names[port.address])
        else:
            access = commands.find_access(world, port, registered)
            commands.probe_node(world, port, access.name)
            commands.send_payload(world, access)
    return len(nodes) + web


def survey_packets(world: World) -> None:
    plain = f"plain-{len(world.capture.frames)}"
    with acting_as(OWNER, world.visitor), socket.socket(type=socket.SOCK_DGRAM) as sender:
        sender.sendto(plain.encode(), (world.hosts[0].host, 9))
    until("the search of the packets finds a plain text", lambda: world.capture.find(plain))
    for between in world.capture.find(world.payload):
        world.expose(f"the payload passes in plain text between {between}")
