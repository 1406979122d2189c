"""Single commands of the manual. Each runs in the folder of the built examples, with the files that it names."""
import re
from functools import partial

from hosts import OWNER, Host, Job, Shell
from manual import MESH_START, Block, Manual
from setups.setup import CHECKOUT, SAMPLE, Setup, create_named_secrets, make_checkout, start_node
from survey import survey
from world import World

FOLDER = f"{CHECKOUT}/build/release/examples"
COMMAND = re.compile(rf"{MESH_START}|(iex|elixir|erl) .*-s?name ")
WITH_SAMPLE = "mesh run --module /home/owner/game/game.so --capability game"


def prepare(world: World, host: Host, text: str) -> None:
    make_checkout(host)
    host.run(f"{SAMPLE} && cp game/mesh.yml {FOLDER}")
    for module in re.findall(r"([\w/.]+\.so)\b", text):
        if not host.path(f"{FOLDER}/{module}").is_symlink():
            host.run(f"install -D -m 755 ~/game/game.so {module}", Shell(folder=FOLDER))
    for folder in re.findall(r"--store (/\S+)/", text):
        host.administer(f"install -d -o {OWNER} {folder}")
    if re.search(r"--tls-cert|ssl_dist_optfile", text):
        host.run("mesh certificates one.example.com two.example.com", Shell(folder=FOLDER))
    if re.search(r"--(gossip|dns-|kubernetes-)", text):  # the cookie of the cluster that it discovers
        host.write("/home/owner/.erlang.cookie", world.secret(), 0o400, OWNER)
    for query in re.findall(r"--dns-poll-query (\S+)", text):
        world.serve_names(f"--host-record={query},{host.host}")
    create_named_secrets(world, host, text, FOLDER)


def start(host: Host, text: str) -> Job:
    """A node with a name and no module gets the sample, so that the owner has a state to change."""
    if "name " in text and "--module" not in text:
        text = text.replace("mesh run", WITH_SAMPLE)
    folder = "/home/owner/game" if "mesh dev" in text else FOLDER
    return start_node(host, text, Shell(folder=folder, variables={"ADDRESS": host.host, "name": "a"}))


def play(block: Block, world: World) -> None:
    host = world.host("two" if re.search(r"name \w+@two\.", block.text) else "one")
    prepare(world, host, block.text)
    if "mesh dashboard" in block.text:
        start(host, "mesh run --name game@127.0.0.1 --log-level debug")
    world.secrets.update(re.findall(r"token=(\w+)", start(host, block.text).output()))  # as `mesh dashboard` prints it
    for peer in re.findall(r"--connect (\w+@two\.example\.com)", block.text):
        other = world.host("two")
        host.copy("/home/owner", other)
        start(other, re.sub(r"--name (\S+)(.*)--connect \S+", rf"--name {peer}\2--connect \1", block.text, flags=re.S)
              .replace(" one.example.com.", " two.example.com."))
    listens = re.search(r"name |--http |--public |mesh d", block.text)
    survey(world, ports=1 if listens else 0, store="--store" in block.text)


def play_configuration(world: World) -> None:
    host = world.host()
    prepare(world, host, "./game.so")
    start(host, "mesh run --config /opt/tree/examples/mesh.yml")
    survey(world)


def setups(manual: Manual, taken: list[Block]) -> list[Setup]:
    """Returns a set-up for each command that is not taken."""
    blocks = [block for block in manual.starts() if block not in taken and COMMAND.search(block.text)]
    return [Setup("examples/mesh.yml", play_configuration, []),
            *(Setup(str(block), partial(play, block), [block], "" if "mesh " in block.text else "elixir")
              for block in blocks)]
