"""`make dev` and the targets `make demo…`, in a checkout that is built already."""
import os
import re
import signal
from functools import partial
from pathlib import Path

from hosts import Host, Shell
from machines import until
from manual import Manual
from probes.ports import Port, open_ports
from setups.setup import CHECKOUT, Setup, make_checkout, start_node
from survey import survey
from world import World

# These demos end by themselves. Their program is stopped for the probes, once that many of its nodes listen.
DRIVERS = {"demo": ("routing", 3), "demo-cluster": ("mesh_demo_clust", 4), "demo-beam": ("mesh_demo_beam", 4),
           "demo-durable": ("bank", 0)}


def stop_driver(host: Host, program: str, nodes: int) -> int:
    """Returns the driver's pid once it is stopped, or 0 while it has too few nodes.

    The driver is stopped during the search for its nodes, which can outlast a whole demo on a busy machine."""
    pids = [int(file.parent.name) for file in Path("/proc").glob("[0-9]*/comm") if name_of(file) == program]
    if not pids:
        return 0
    driver = min(pids)
    os.kill(driver, signal.SIGSTOP)
    others = {port.pid for port in open_ports(host) if port.pid != driver and is_node(port)}
    if len(others) < nodes or not (nodes or any(host.written.glob("home/**/*.db-wal"))):
        os.kill(driver, signal.SIGCONT)
        return 0
    return driver


def is_node(port: Port) -> bool:
    try:
        return "epmd" not in port.words("cmdline")[:2]
    except (FileNotFoundError, ProcessLookupError):  # its program has ended since the ports were listed
        return False


def name_of(file: Path) -> str:
    try:
        return file.read_text().strip()
    except (FileNotFoundError, ProcessLookupError):
        return ""


def play(target: str, world: World) -> None:
    host, shell = world.host(), Shell(folder=CHECKOUT)
    make_checkout(host)
    if target not in DRIVERS:
        start_node(host, f"make {target}", shell)
        survey(world, store=target != "dev")
        return
    job, (program, nodes), driver = host.start(f"make {target}", shell), DRIVERS[target], 0

    def stopped() -> int:
        nonlocal driver
        if job.process.poll() is not None:
            raise RuntimeError(f"make {target} has ended before it was probed")
        driver = stop_driver(host, program, nodes)
        return driver

    until(f"the nodes of make {target} run", stopped, 0.05)
    routing = re.findall(r'\.name = "(\w+@([\d.]+))"', world.manual.read("examples/routing/main.c"))
    survey(world, ports=nodes, store=not nodes, include=lambda port: port.pid != driver,
           names={address: name for name, address in routing} if target == "demo" else None)


def setups(manual: Manual) -> list[Setup]:
    def mentions(target: str) -> str:
        return rf"make {target}(?![\w-])" + r"|mesh_cluster_join\(node, &cluster, &reason" * (target == "demo")

    return [Setup(f"make {target}", partial(play, target),
                  [block for block in manual.starts() if re.search(mentions(target), block.text)],
                  "elixir" * (target == "demo-beam"), long=target in ("demo-cluster", "demo-beam"))
            for target in re.findall(r"^(dev|demo[\w-]*):", manual.read("Makefile"), re.M)]
