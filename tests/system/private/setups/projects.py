"""The projects of `mesh new`, each started in all ways that its README and its Makefile teach."""
import re
from functools import partial
from itertools import combinations

from hosts import Shell
from machines import until
from manual import START, Manual, blocks_of
from probes.ports import open_ports
from setups.containers import run_image
from setups.setup import Setup, start_node
from survey import survey
from world import World

PROJECT = "/home/owner/game"
OPTIONS = ["--live", "--cpp", "--cmake"]


def play(flags: str, world: World) -> None:
    host, shell = world.host(), Shell(folder=PROJECT, variables={"CFLAGS": "-O0"})
    host.run(f"mesh new game {flags}")
    readme = [block.text for block in blocks_of("README.md", host.path(f"{PROJECT}/README.md").read_text())]
    starts = [text for text in readme if START.search(text)]
    if "--cmake" in flags:
        host.run("\n".join(text for text in readme if text.startswith("cmake ")), shell)
    else:
        host.run("make -s game.so", shell)
        starts.append("make run")
    if len(starts) < 2:
        raise LookupError(f"the README of the project starts a node only with {starts}")
    for command in sorted(dict.fromkeys(["mesh dev", *starts]), key=lambda text: "docker" in text):
        if command.startswith("docker run"):
            run_image(world, host, PROJECT, command)
            survey(world, ports=2, store=True)
        else:
            job = start_node(host, command, shell)
            survey(world, ports=int(bool(re.search("dev|name ", command)) or "--live" in flags), store=True)
            job.stop()
            until("the node has ended", lambda: not open_ports(host))


def setups(manual: Manual) -> list[Setup]:
    templates = [block for block in manual.starts() if block.document.startswith("src/cli/templates/")]
    variants = [" ".join(chosen) for count in range(len(OPTIONS) + 1) for chosen in combinations(OPTIONS, count)]
    return [Setup(f"mesh new {flags}".strip(), partial(play, flags), templates, long=flags not in ("", "--live"))
            for flags in [*variants, "--elixir MyApp.Game"]]
