"""The description of a set-up, and the steps that several share."""
import re
from collections.abc import Callable
from dataclasses import dataclass

from hosts import OWNER, Host, Job, Shell
from machines import until
from manual import MESH_START, Block
from probes.ports import open_ports
from world import World

CHECKOUT = "/home/owner/mesh"
DEV_IS_READY = "mesh dev: ready"  # until then it runs commands, whose own nodes listen briefly
SAMPLE = "mesh new game --live >/dev/null && make -s -C game game.so CFLAGS=-O0"


@dataclass
class Setup:
    name: str
    play: Callable[[World], None]  # starts it, and calls survey
    covers: list[Block]  # the blocks that it runs
    needs: str = ""  # programs without which it is skipped
    long: bool = False  # only with LONG_TESTS=1


def make_checkout(host: Host) -> None:
    """Gives the owner a checkout that is built already, so its scripts install and compile nothing."""
    host.run(f"""mkdir -p {CHECKOUT}/build/release && cd {CHECKOUT}
        cp -R /opt/tree/Makefile /opt/tree/scripts . && ln -s /opt/tree/examples /opt/tree/docs .
        printf '#!/bin/sh\\n' | tee scripts/deps.sh >scripts/build.sh
        cd build/release && mkdir examples && ln -s /opt/build/mesh /opt/build/chaos .
        ln -s /opt/build/examples/* examples""")


def start_node(host: Host, command: str, shell: Shell) -> Job:
    """Starts a command of the manual, and returns when its node serves. It stays in the foreground, even with `&`."""
    beams = sum(port.program.startswith("beam") for port in open_ports(host))
    job = host.start(re.sub(rf"({MESH_START}(?:.*\\\n)*.*) &(?:\n.*)*", r"\1", command), shell)
    if re.search(r"mesh shell|make dev", command):
        assert job.process.stdin is not None
        job.process.stdin.write(b':"shell is ready"\n')
        job.process.stdin.flush()
    if re.search(r"\b(iex|elixir|erl) ", command):
        def listens() -> bool:
            job.check()
            return sum(port.program.startswith("beam") for port in open_ports(host)) > beams
        until("the BEAM listens", listens)
    else:
        job.expect(DEV_IS_READY if "mesh dev" in command else r"is ready|http://")
    return job


def create_named_secrets(world: World, host: Host, command: str, folder: str) -> None:
    """Creates the files of keys and tokens that a command expects its reader to have."""
    for name in re.findall(r"--(?:[\w-]+-file |secret [\w-]+=)([\w/.-]+)", command):
        file = name if name.startswith("/") else f"{folder}/{name}"
        if not host.path(file).exists() and not re.search(rf"> ?{re.escape(name)}", command):
            host.write(file, world.secret(), 0o600, OWNER)
