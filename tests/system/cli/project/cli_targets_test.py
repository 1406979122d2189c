"""Tests which node a command means. Tries every command of `mesh --help` with the files of `mesh new` and the tutorial.

cli_targets_test.py MESH TREE
"""

import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).parents[2]))
from evidence import temporary_folder

MESH, TREE = (str(Path(word).resolve()) for word in sys.argv[1:3])
PATIENCE_S = 100
OTHER = "other@127.0.0.1"
PROCESS = "fund Fund main"
# The arguments of each command, in the order in which they are tried. NODE stands for the node that it should mean.
COMMANDS = {
    "check-config": "",
    "check": "fund.so",
    "token": "ada --jwt-key-file key --create-key",
    "certificates": "localhost",
    "call": f"{PROCESS} {{:add,%{{value:\t1}}}} --as ada",
    "cast": f"{PROCESS} :read",
    "show": PROCESS,
    "ids": "fund",
    "activate": "fund Fund",
    "letters": "",
    "tables": "",
    "backup": "copy.db",
    "export": "export.jsonl --store copy.db",
    "import": "export.jsonl --store imported.db",
    "rescue": "copy.db rescued.db",
    "reclaim": "imported.db fund Fund --yes",
    "describe": "",
    "nodes": "",
    "capabilities": "",
    "ring": "fund",
    "stats": "",
    "ps": "--busy",
    "top": "--once",
    "log": "NODE",
    "doctor": "--node NODE",
    "reload": "--status",
    "forget": PROCESS,
    "drain": "NODE --undo",
}
# These have steps of their own.
OTHERS = {"new", "dev", "run", "shell", "dashboard", "epmd"}


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.02)


def attempt(*words: str, script: str = "", **variables: str) -> "subprocess.CompletedProcess[str]":
    env = os.environ | variables
    return subprocess.run(
        [MESH, *words], input=script, env=env, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )


def mesh(*words: str, code: int = 0, script: str = "", **variables: str) -> "subprocess.CompletedProcess[str]":
    done = attempt(*words, script=script, **variables)
    assert done.returncode == code, done
    return done


@contextmanager
def serving(ready: str, *words: str) -> Iterator[Path]:
    """Runs a command while the block lasts, and yields the file with its output."""
    log = Path(folder, f"{words[0]}-{time.monotonic_ns()}.log")
    with log.open("w") as file, subprocess.Popen([MESH, *words], stdout=file, stderr=file) as process:
        try:
            wait_until(lambda: ready in log.read_text() or process.poll() is not None)
            assert process.poll() is None, log.read_text()
            yield log
        finally:
            process.send_signal(signal.SIGTERM)
    assert process.returncode == 0, log.read_text()


def dev(*flags: str) -> "AbstractContextManager[Path]":
    return serving("mesh dev: ready", "dev", "--spin-us=0", *flags)


def target(*flags: str, **variables: str) -> str:
    """Returns the node that a deleting command names."""
    done = attempt("forget", "fund", "Fund", "nobody", *flags, **variables)
    assert done.returncode == 0 and done.stdout.endswith(" has no state of this process\n"), done
    return done.stderr.partition("mesh forget: connected to ")[2].strip()


def try_every_command(file: str, node: str) -> None:
    """A command gets the file by --config if it has that flag, and otherwise by MESH_CONFIG."""
    wait_until(lambda: attempt("tables").returncode == 0)  # until the node has measured its store
    for command, arguments in COMMANDS.items():
        words = [word.replace("NODE", node) for word in arguments.split(" ") if word]
        if command == "check":  # a variable overrides the file's store, as for a node
            done = mesh(command, *words, "--config", file, MESH_STORE=f"{folder}/other.db")
            assert "The store has no data" in done.stdout, done
        elif "\n  --config " in mesh(command, "--help").stdout:
            done = mesh(command, *words, "--config", file)
        else:
            done = mesh(command, *words, MESH_CONFIG=file)
        assert OTHER not in done.stdout + done.stderr, done
        assert command not in ("forget", "drain") or f"mesh {command}: connected to {node}\n" in done.stderr, done
    assert "was not drained" in mesh("drain", node, "--undo", "--config", file).stderr
    with serving(f"{node}: http://", "dashboard", "--config", file):
        pass
    assert f"connected to {node}\n" in mesh("letters", "--drop", "--config", file, code=1).stderr
    subprocess.run(["rm", "export.jsonl", *Path().glob("*.db*"), *Path().glob("localhost.*")], check=True)


def prefers_the_dev_node() -> None:
    name = "dev@127.0.0.1"
    with dev("--config", "mesh.yml"):
        try_every_command("mesh.yml", name)
        assert target() == target(MESH_CONFIG="mesh.yml") == target(MESH_COOKIE="other") == name
        assert target("--node", name) == target("--node", "dev") == target(MESH_NAME=name) == name
        Path("named.yml").write_text(f"name: {OTHER}\n")
        Path("cookie.yml").write_text("cookie-file: ~/.erlang.cookie\n")
        assert target("--node", OTHER) == target(MESH_NAME=OTHER) == target("--config", "named.yml") == OTHER
        assert target("--cookie", "other") == target("--config", "cookie.yml") == OTHER
        assert target("--config", "cookie.yml", MESH_COOKIE="other") == OTHER
        assert target("--epmd-port", os.environ["ERL_EPMD_PORT"]) == OTHER
        with Path(".mesh/dev.yml").open("a") as settings:
            settings.write("tls-cert: lone.pem\n")
        assert mesh("nodes", code=2).stderr.startswith(".mesh/dev.yml:")
    assert target() == OTHER
    for flags in (), ("--config", "mesh.yml"), ("--node", name):
        assert "mesh dev of this folder is not running" in mesh("nodes", *flags, code=2, HOME="/nonexistent").stderr


def waits_for_a_dev_without_a_node() -> None:
    """The other node has the same cookie."""
    with serving("the build failed", "dev", "--config", "cookie.yml", "--build", "false"):
        assert "has not started its node" in mesh("forget", *PROCESS.split(), "--config", "cookie.yml", code=1).stderr
        assert target("--node", OTHER) == OTHER
    assert not list(Path(".mesh").glob("dev.yml*"))


def call_from_a_shell(file: str, *flags: str) -> None:
    """The shell serves nothing, and its first line finds the cluster."""
    cast = 'Mesh.cast(%Mesh.Request{module: Fund, id: "main", payload: :read, capability: :fund})'
    script = f"{cast}\nMesh.nodes_for(:fund)\n"
    done = mesh("shell", "--config", file, "--name", "shell@127.0.0.1", *flags, script=script)
    assert done.stdout == ':ok\n[:"a@127.0.0.1"]\n' and "serves no configured capability" in done.stderr, done


def serves_in_a_lone_shell() -> None:
    Path("lone.yml").write_text("name: lone@127.0.0.1\ncapabilities: [lone]\nstore: lone.db\n")
    assert mesh("shell", "--config", "lone.yml", script="Mesh.nodes_for(:lone)\n").stdout == '[:"lone@127.0.0.1"]\n'


def works_with_the_file_of_the_tutorial() -> None:
    name = "a@127.0.0.1"
    with dev("--config", "cluster.yml", "--name", name, "--store", f"{folder}/a.db") as log:
        try_every_command("cluster.yml", name)
        call_from_a_shell("cluster.yml", "--connect", name)  # discovery/store_test.py has the case with its database
        call_from_a_shell("mesh.yml", "--connect", name)
        assert " ERROR " not in log.read_text()
        source = Path("fund.c")
        source.write_text(source.read_text().replace("*total = c->total", "*total = 77 + c->total"))
        wait_until(lambda: re.search("mesh dev: (reloaded|the code is unchanged)", log.read_text()))
        assert mesh("call", *PROCESS.split(), ":read").stdout == "77\n"


assert set(re.findall(r"^  ([a-z-]+) ", mesh("--help").stdout, re.MULTILINE)) == {*COMMANDS, *OTHERS}
with temporary_folder() as folder:
    for variable in "MAKEFLAGS", "CFLAGS":
        os.environ.pop(variable, None)
    port = subprocess.check_output([f"{TREE}/tests/support/free_ports.pl", "1", str(os.getpid())], text=True).strip()
    os.environ.update(MESH=TREE, HOME=folder, ERL_EPMD_PORT=port, ERL_EPMD_ADDRESS="127.0.0.1")
    os.chdir(folder)
    Path(".erlang.cookie").touch(0o600)
    Path(".erlang.cookie").write_text("other")
    mesh("new", "fund", "--live")
    os.chdir("fund")
    tutorial = Path(TREE, "docs/tutorial.md").read_text()
    Path("cluster.yml").write_text(re.findall("file: cluster.yml -->\n```yaml\n(.*?)```", tutorial, re.DOTALL)[0])
    subprocess.run(["make", "-s", "fund.so", "OPTIMIZE=-O0", "OUT=.mesh/build"], check=True)
    flags = f"--name={OTHER}", "--module=./fund.so", f"--store={folder}/other.db", "--spin-us=0"
    with serving("listening", "epmd"), serving("is ready", "run", "--config", "mesh.yml", *flags):
        prefers_the_dev_node()
        waits_for_a_dev_without_a_node()
        serves_in_a_lone_shell()
        works_with_the_file_of_the_tutorial()
