"""Tests `mesh dev` on the live C project of `mesh new`: its page, saves of each kind, refusals, crashes and its end.

cli_dev_test.py MESH TREE [asan]    with "asan", also tests --asan
cli_dev_test.py MESH TREE cmake     instead tests a CMake project with a library, and the changes that need a restart
"""

import json
import os
import queue
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).parents[2]))
from evidence import temporary_folder

MESH, TREE = (str(Path(word).resolve()) for word in sys.argv[1:3])
PATIENCE_S = 100
SOURCE, READ = Path("votes.c"), "*total = c->total"
READ_COMMAND = [MESH, "call", "votes", "Votes", "main", ":read"]
# While the file `hold` exists, a compilation does not end. Its object is then newer than any save made meanwhile.
COMPILER = """#!/bin/sh
cc "$@" || exit
[ -e hold ] || exit 0
touch held
while [ -e hold ]; do sleep 0.02; done
touch .mesh/build/*.o
"""
CMAKE_PROJECT = f"""cmake_minimum_required(VERSION 3.22)
project(votes C)
include_directories("{TREE}/include")
add_library(rules SHARED rules.c)
add_library(votes MODULE votes.c)
target_link_libraries(votes PRIVATE rules)
"""
RULES = """long bonus(void) { return 100; }
void enrol(void) { static int times; if (times++) __builtin_abort(); }
"""
# Like the code that protoc generates, it registers itself with a library, which aborts at the second time.
ENROLS = "void enrol(void); __attribute__((constructor)) static void begin(void) { enrol(); }"
REFUSES = "int refuse(mesh_process *p, struct counter *s, mesh_term t) { return (void)p, (void)s, (void)t, MESH_ENOMATCH; }"
OVERRUN = "((volatile char *)c)[sizeof *c] = 1;"
# The declaration of a member and its only use, as the template has them, and with a type too small for a saved value.
WIDE, NARROW = ("mesh_bytes last;", "c->last = who.subject;"), ("char last[2];", "(void)who.subject;")
UNIQUE = r'__asm__(".pushsection .data\n.globl price\n.type price, %gnu_unique_object\nprice: .byte 0\n.popsection");'
# Asks for the node's port after `mesh dev` has chosen it and before the node listens, as another program might.
TAKES_PORT = r"""
#include <netinet/in.h>
#include <stdio.h>
__attribute__((constructor)) static void take_port(int argc, char **argv)
{
    unsigned short port;
    for (int i = 0; i < argc; i++) {
        if (sscanf(argv[i], "--port=%hu", &port) != 1)
            continue;
        struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port)};
        const int rc = bind(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&at, sizeof at);
        fprintf(stderr, "the port was %s\n", rc == 0 ? "free" : "reserved");
    }
}
"""


def wait_until(condition: Callable[[], object]) -> None:
    late = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < late, "waited in vain"
        time.sleep(0.02)


def mesh(*words: str, code: int = 0, cwd: str = ".") -> str:
    done = subprocess.run([MESH, *words], capture_output=True, text=True, timeout=PATIENCE_S, check=False, cwd=cwd)
    assert done.returncode == code, done
    return (done.stdout if code == 0 else done.stderr).strip()


def call(payload: str, *flags: str, code: int = 0) -> str:
    return mesh("call", "votes", "Votes", "main", payload, f"--timeout-ms={PATIENCE_S}000", *flags, code=code)


def edit_all(olds: tuple[str, ...], news: tuple[str, ...], source: Path = SOURCE) -> None:
    """Saves as many editors do: the file is renamed to a backup, and written anew."""
    text = source.read_text()
    for old, new in zip(olds, news, strict=True):
        assert old in text
        text = text.replace(old, new)
    source.rename(f"{source}~")
    source.write_text(text)


def edit(old: str, new: str, source: Path = SOURCE) -> None:
    edit_all((old,), (new,), source)


def other_processes_here() -> list[str]:
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError):
            if os.readlink(f"/proc/{pid}/cwd") == os.getcwd() and int(pid) != os.getpid():
                found.append(pid)
    return found


def is_listening(address: tuple[str, int]) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(address) == 0


def occupy_next_port() -> socket.socket:
    """Listens on the port that a new `mesh dev` would choose.

    It reserves the port as `mesh dev` does, because a parallel test may have chosen one that its node has yet to bind.
    """
    for port in range(4000, 4100):
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as reservation:
            reservation.bind(f"\0mesh-dev-port-{port}")
            return socket.create_server(("127.0.0.1", port))
    raise AssertionError("no port is free")


class Dev:
    """A running `mesh dev`, whose stdout and stderr are read as one stream."""

    def __init__(self, *flags: str) -> None:
        self.process = subprocess.Popen(
            [MESH, "dev", "--spin-us=0", *flags], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )
        self.lines: queue.Queue[str] = queue.Queue()
        self.port = 0
        running.append(self.process)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout or ():
            print(line, end="", flush=True)
            self.lines.put(line)

    def expect(self, pattern: str) -> "re.Match[str]":
        while not (match := re.search(pattern, self.lines.get(timeout=PATIENCE_S))):
            pass
        return match

    def expect_ready(self) -> None:
        self.port = int(self.expect(r"^mesh dev: page +http://localhost:(\d+)/app/$")[1])
        self.expect("^mesh dev: ready")

    def expect_restart(self, why: str) -> None:
        self.expect(f"^mesh dev: .*{why}[^;]*$")
        self.expect("^mesh dev: restarted")

    def get(self, path: str, **headers: str) -> tuple[int, str, str]:
        with closing(HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)) as connection:
            connection.request("GET", path, headers=headers)
            response = connection.getresponse()
            return response.status, response.headers["Content-Type"], response.read().decode()

    def stop(self, number: int, code: int = 0) -> None:
        self.process.send_signal(number)
        assert self.process.wait(PATIENCE_S) == (-number if number == signal.SIGKILL else code)
        wait_until(lambda: not other_processes_here())


class Tab:
    """A WebSocket for messages of under 126 bytes."""

    def __init__(self, port: int, subject: str, origin_port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(
            f"GET /socket/websocket?subject={subject}&vsn=2.0.0 HTTP/1.1\r\nHost: localhost:{port}\r\n"
            f"Origin: http://localhost:{origin_port}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode()
        )
        self.status = int(self.input.readline().split()[1])
        while self.input.readline().strip():
            pass

    def send(self, ref: str | None, event: str, payload: object) -> None:
        text = json.dumps(["1", ref, "votes:Votes:main", event, payload]).encode()
        self.socket.sendall(bytes([0x81, 0x80 | len(text), 0, 0, 0, 0]) + text)

    def receive(self) -> Any:
        while (head := self.input.read(2))[0] != 0x81:  # a ping
            self.input.read(head[1])
        return json.loads(self.input.read(head[1]))[3:]

    def close(self) -> None:
        self.input.close()
        self.socket.close()


def refuses_bad_input() -> None:
    assert "has no Makefile" in mesh("dev", code=2, cwd="page") and not Path("page/.mesh").exists()
    assert "did you mean --asan?" in mesh("dev", "--assan", code=2)
    assert "excludes --store" in mesh("dev", "--fresh", "--store", "own.db", code=2)
    assert "requires name or sname" in mesh("dev", "--connect", "a@127.0.0.1", code=2)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert "Address already in use" in mesh("dev", "--http", f"127.0.0.1:{taken.getsockname()[1]}", code=1)


def waits_for_a_first_build() -> Dev:
    edit(READ, "nonsense")
    dev = Dev("--quarantine-ms=1h")  # only new code can end it
    dev.expect("votes.c.*error.*nonsense")
    dev.expect("the build failed; save a file")
    assert "has not started its node" in call(":read", code=1)
    assert f"already running in this folder, as process {dev.process.pid}" in mesh("dev", code=1)
    with occupy_next_port() as usual:
        edit("nonsense", READ)
        dev.expect_ready()
        assert dev.port != usual.getsockname()[1]
    return dev


def serves_only_its_page(dev: Dev) -> None:
    Path("page/.secret").touch()
    assert dev.get("/app/") == (200, "text/html; charset=utf-8", Path("page/index.html").read_text())
    assert dev.get("/app/live.js")[1].startswith("text/javascript") and dev.get("/")[0] == 200
    assert dev.get("/app")[0] == 307 and dev.get("/app/", Host="example.com")[0] == 421
    assert [dev.get(f"/app?{'a' * size}")[0] for size in (7000, 9000)] == [307, 414]
    for path in "none", ".secret", "../votes.c", "%2e%2e/votes.c", "..%2fvotes.c", "live.js%00", "%", "a" * 5000:
        assert dev.get(f"/app/{path}")[0] in (404, 414), path
    for subject, origin_port, status in ("ada", dev.port + 1, 403), ("a" * 129, dev.port, 400):
        with closing(Tab(dev.port, subject, origin_port)) as tab:
            assert tab.status == status


def reloads_after_each_kind_of_save(dev: Dev) -> None:
    edit(READ, READ.replace("c->total", "c->total + 100"))
    dev.expect(r"^mesh dev: reloaded in .*switched: 1$")
    assert call(":read") == "102"

    edit("+ 100", "+ EXTRA")
    dev.expect("the build failed; the node keeps the old code")
    assert call(":read") == "102"

    Path("../extra.h").write_text("#define EXTRA 200\n")
    Path("sub").mkdir()
    Path("sub/extra.h").symlink_to("../../extra.h")
    Path("sub/cycle").symlink_to("..")
    edit("#include <mesh/actor.h>", '#include <mesh/actor.h>\n#include "sub/extra.h"')
    dev.expect("^mesh dev: reloaded")
    assert call(":read") == "202"

    Path("../older.h").write_text("#define EXTRA 300\n")
    os.utime("../older.h", (1, 1))
    Path("hold").touch()
    Path("../older.h").rename("../extra.h")
    wait_until(Path("held").exists)
    edit("+ EXTRA", "+ EXTRA + 1000")
    Path("hold").unlink()
    dev.expect("^mesh dev: reloaded")
    dev.expect("^mesh dev: reloaded")
    assert call(":read") == "1302"

    Path("more.c").write_text("int missing(void);\nint more(void) { return missing(); }\n")
    dev.expect("cannot reload: .*missing; the node keeps the old code")
    Path("more.c").unlink()
    dev.expect("the code is unchanged")


def explains_refusals(dev: Dev) -> None:
    edit_all(WIDE, NARROW)
    dev.expect("^mesh dev: unreadable: Votes state.last: ")
    module, store = dev.expect("the node keeps the old code; .*: mesh check '(.*)' --store (.*)$").groups()
    dev.expect("start mesh dev again, or .*rm -r .mesh/store")
    mesh("check", module, "--store", store, code=3)
    edit_all(NARROW, WIDE)
    dev.expect("the code is unchanged")
    edit("int counter_add(", f"{REFUSES}\nint counter_add(")
    edit("MESH_ACTOR(counter", "MESH_ACTOR(counter, .restore = refuse")
    dev.expect("refuses their state: 1; .*main")
    dev.expect("mesh dev --fresh")
    assert call(":read") == "1305"
    edit(", .restore = refuse", "")
    edit(REFUSES, "")
    edit("MESH_ACTOR(counter", "MESH_ACTOR(counter, .short_lived = true")
    dev.expect("cannot reload: .*short_lived")
    dev.expect("^mesh dev: restarted")
    assert call(":read") == "1305"


def refuses_as_for_a_real_client(dev: Dev) -> None:
    fails = "    if (amount == 13) return MESH_ETOOBIG;\n"
    edit("    c->last =", f"{fails}    c->last =")
    dev.expect("^mesh dev: reloaded")
    for key in (), ("--key", "k"):
        assert call("{:add, %{value: 13}}", "--as", "bob", *key) == '{:error, 413, %{reason: "MESH_ETOOBIG"}}'
    assert call(":read") == "1305"
    keyed = "call", "votes", "Votes", "other", "{:add, %{value: 1}}", "--key=k", f"--timeout-ms={PATIENCE_S}000"
    assert mesh(*keyed, "--as=ada") == mesh(*keyed, "--as=ada") == "{:ok, nil}"
    assert "cannot be reused" in mesh(*keyed, "--as=bob", code=1)


def refuses_a_renamed_module(dev: Dev) -> None:
    edit('"Votes"', '"Polls"')
    assert dev.expect("^mesh dev: restarting (.*)")[1] == "the node with the same store"
    dev.expect("module Votes is gone and Polls is new")
    dev.expect("^mesh dev: the node has not started")
    edit('"Polls"', '"Votes"')
    dev.expect("^mesh dev: (ready|restarted)")
    assert call(":read") == "1305"


def reports_a_false_read_only_claim(dev: Dev) -> None:
    edit("    c->total += amount;", "    c->total += amount + mesh_read_only(self);")
    dev.expect("^mesh dev: reloaded")
    assert call(":read") == "1305"  # a step that starts the process is always saved
    assert "not_read_only" in call("{:add, %{value: 1}}", "--as", "bob", code=1)


def restarts_after_an_overrun(dev: Dev) -> None:
    edit(READ, f"{OVERRUN}\n    {READ}")
    dev.expect("^mesh dev: reloaded")
    subprocess.run(READ_COMMAND, capture_output=True, timeout=PATIENCE_S, check=False)
    dev.expect("the node has crashed: Aborted")
    dev.expect("^mesh dev: restarted")
    edit(OVERRUN, "/* mended */")
    dev.expect("^mesh dev: reloaded")
    assert call(":read") == "1305"


def restarts_for_a_stuck_handler(dev: Dev) -> None:
    edit("/* mended */", "int pause(void); for (;;) pause();")
    dev.expect("^mesh dev: reloaded")
    with subprocess.Popen([*READ_COMMAND, f"--timeout-ms={PATIENCE_S}000"]) as caller:
        dev.expect("handler is stuck")
        caller.kill()
    edit("int pause(void); for (;;) pause();", "/* mended */")
    dev.expect("^mesh dev: a handler is stuck")
    dev.expect("^mesh dev: restarted")
    assert call(":read") == "1305"


def runs_the_loop() -> None:
    dev = waits_for_a_first_build()
    serves_only_its_page(dev)
    with closing(Tab(dev.port, "ada+l%C3%B6", dev.port)) as tab:
        tab.send("1", "phx_join", {})
        assert tab.receive() == ["phx_reply", {"status": "ok", "response": {"total": 0, "last": ""}}]
        tab.send(None, "add", {"value": 2})
        assert tab.receive() == ["changed", {"total": 2, "last": "ada lö"}]
        assert mesh("call", "votes", "Votes", "main", ":read", cwd="page") == "2"
        reloads_after_each_kind_of_save(dev)
        assert call("{:add, %{value: 3}}", "--as", "bob") == "{:ok, nil}"
        assert "expected :NAME" in call("3", "--as", "bob", code=2)
        assert tab.receive() == ["changed", {"total": 5, "last": "bob"}]
    explains_refusals(dev)
    refuses_as_for_a_real_client(dev)
    refuses_a_renamed_module(dev)
    restarts_after_an_overrun(dev)
    restarts_for_a_stuck_handler(dev)
    reports_a_false_read_only_claim(dev)
    dev.stop(signal.SIGINT)


def delays_a_second_restart(dev: Dev) -> None:
    """A slow machine may need more kills, because a node counts as stable after a while."""
    for _ in range(5):
        (node,) = (pid for pid in map(int, other_processes_here()) if pid != dev.process.pid)
        os.kill(node, signal.SIGKILL)
        if dev.expect("^mesh dev: (restarted|restarting in 1 s)")[1] != "restarted":
            dev.expect("^mesh dev: restarted")
            return
    raise AssertionError("each restart was immediate")


def takes_a_command_and_leaves_no_orphans() -> None:
    Path("../outside.h").touch()
    dev = Dev("--fresh", "--watch", "../outside.h", "--build", "date +%N >version.h && make -s OPTIMIZE=-O0 votes.so")
    dev.expect("version.h changes during every build")
    dev.expect("the code is unchanged")
    assert call(":read") == "1300"
    delays_a_second_restart(dev)
    Path("held").unlink()
    Path("hold").touch()
    Path("../outside.h").write_text("/* changed */")
    dev.expect(r"building \(\.\./outside\.h changed")
    edit("+ 1000", "+ 2000")
    wait_until(Path("held").exists)
    assert len(other_processes_here()) > 3
    dev.stop(signal.SIGKILL)
    Path("hold").unlink()


def finds_a_use_after_free() -> None:
    edit("/* mended */", "char *volatile freed = __builtin_malloc(1); __builtin_free(freed); *freed = 1;")
    dev = Dev("--asan")
    dev.expect_ready()
    subprocess.run(READ_COMMAND, capture_output=True, timeout=PATIENCE_S, check=False)
    dev.expect("AddressSanitizer: heap-use-after-free")
    dev.expect("^mesh dev: restarted")
    dev.stop(signal.SIGTERM)


def restarts_for_a_library(dev: Dev) -> None:
    Path("../older.c").write_text(RULES.replace("100", "200"))
    os.utime("../older.c", (1, 1))
    Path("../older.c").rename("rules.c")
    dev.expect_restart(r"librules\.so has changed")
    assert call(":read") == "205"
    edit("bonus", "renamed", Path("rules.c"))
    dev.expect("undefined symbol: bonus")
    dev.expect("the node keeps the old code")
    assert call(":read") == "205"
    edit("renamed", "bonus", Path("rules.c"))
    dev.expect("the code is unchanged")


def restarts_only_for_a_valid_build(dev: Dev) -> None:
    edit("/* more */", ENROLS)
    dev.expect("^mesh dev: reloaded")
    edit("bonus()", "bonus() + 1000")
    dev.expect_restart("crashes while loading")
    edit("enrol();", "enrol(), enrol();")
    dev.expect("crashes while loading.*the node keeps the old code")
    assert call(":read") == "1205"
    edit(ENROLS.replace("enrol();", "enrol(), enrol();"), UNIQUE)
    dev.expect_restart("statics such as price")


def restarts_for_a_callback(dev: Dev) -> None:
    """The library stays the same, but calls a function of the module, or has a default for it."""
    rate = "long rate(void) { return 200; }"
    edit(UNIQUE, rate)
    dev.expect("^mesh dev: reloaded")
    edit("return 200;", "long rate(void); return rate();", Path("rules.c"))
    dev.expect_restart(r"librules\.so has changed")
    edit(rate, rate.replace("200", "300"))
    dev.expect_restart(r"librules\.so uses rate")
    assert call(":read") == "1305"
    edit("long bonus", f"__attribute__((weak)) {rate}\nlong bonus", Path("rules.c"))
    dev.expect_restart(r"librules\.so has changed")
    edit(rate.replace("200", "300"), "")
    dev.expect_restart(r"librules\.so uses rate")
    assert call(":read") == "1205"


def forgets_a_renamed_target(dev: Dev) -> None:
    moved = "rules)\nset_target_properties(votes PROPERTIES LIBRARY_OUTPUT_DIRECTORY lib)"
    edit("rules)", moved, Path("CMakeLists.txt"))
    dev.expect_restart("the list of module files has changed")
    assert call(":read") == "1205"


def recovers_from_deletions(dev: Dev) -> None:
    Path(".mesh/lock").unlink()
    dev.expect("starting again with the same store")
    dev.expect("^mesh dev: restarted")
    assert call(":read") == "1205"
    Path(".mesh").rename("../deleted")
    dev.expect("starting again with an empty store")
    dev.expect("^mesh dev: restarted")
    assert call(":read") == "1200" and "already running" in mesh("dev", code=1)


def compares_types(dev: Dev) -> None:
    assert call("{:add, %{value: 5}}", "--as", "bob") == "{:ok, nil}"
    edit("total", "sum")
    dev.expect("^mesh dev: orphans data: Votes state.total: total is gone and sum is new")
    dev.expect("the node keeps the old code")
    edit("sum, last", "(MESH_UNSAVED, sum), last")
    dev.expect("^mesh dev: orphans data: Votes state.total: total is gone, so")
    edit_all(WIDE, NARROW)
    assert dev.expect("orphans data|^mesh dev: unreadable")[0] != "orphans data"
    dev.expect("the node keeps the old code")
    edit("return 200;", "return 300;", Path("rules.c"))  # a restart would run the refused build
    assert dev.expect("restarting|the node keeps the old code")[0] != "restarting"
    Path(".mesh/store").rename("../discarded")
    dev.expect("^mesh dev: restarted")
    assert call(":read") == "1300"


def shows_differences_at_its_start() -> None:
    edit("sum), last", "sum), (MESH_UNSAVED, last)")
    dev = Dev("--log-level=error")
    dev.expect("^mesh dev: orphans data: Votes state.last")
    dev.expect("^mesh dev: ready")
    dev.stop(signal.SIGTERM)


def reaches_its_node_through_another_epmd() -> None:
    with socket.socket() as reservation:
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind(("127.0.0.1", 0))
        os.environ["ERL_EPMD_PORT"] = str(reservation.getsockname()[1])
        running.append(subprocess.Popen([MESH, "epmd"], cwd="/", text=True))
        wait_until(lambda: is_listening(reservation.getsockname()))
    dev = Dev("--name=votes@127.0.0.1", "--cookie=mesh")
    del os.environ["ERL_EPMD_PORT"]
    assert dev.expect("not compared|^mesh dev: ready")[0] != "not compared"
    dev.stop(signal.SIGTERM)


def reserves_the_port_of_its_node() -> None:
    original = SOURCE.read_text()
    SOURCE.write_text(original + TAKES_PORT)
    dev = Dev()
    assert dev.expect("^the port was (.*)")[1] == "reserved"
    dev.expect("^mesh dev: ready")
    dev.stop(signal.SIGTERM)
    SOURCE.write_text(original)


def reports_a_node_that_it_kills() -> None:
    dev = Dev()
    dev.expect("^mesh dev: ready")
    for child in set(map(int, other_processes_here())) - {dev.process.pid}:
        os.kill(child, signal.SIGSTOP)
    dev.stop(signal.SIGTERM, code=1)
    dev.expect("^mesh dev: killed the node")


def runs_a_cmake_project() -> None:
    Path("Makefile").unlink()
    Path("CMakeLists.txt").write_text(CMAKE_PROJECT)
    Path("rules.c").write_text(RULES)
    edit("#include <mesh/actor.h>", '#include <mesh/actor.h>\nlong bonus(void);\nconst char *zone = "$ORIGIN a.";\n/* more */')
    edit(READ, READ.replace("c->total", "c->total + bonus()"))
    dev = Dev()
    dev.expect("^mesh dev: capability votes$")
    dev.expect("^mesh dev: capability libvotes$")
    dev.expect_ready()
    assert call("{:add, %{value: 5}}", "--as", "bob") == "{:ok, nil}" and call(":read") == "105"
    restarts_for_a_library(dev)
    restarts_only_for_a_valid_build(dev)
    restarts_for_a_callback(dev)
    forgets_a_renamed_target(dev)
    recovers_from_deletions(dev)
    compares_types(dev)
    dev.stop(signal.SIGTERM)


running: list["subprocess.Popen[str]"] = []
with temporary_folder(suffix=" with spaces") as folder, temporary_folder() as tools:
    compiler = Path(tools, "compiler")
    compiler.write_text(COMPILER)
    compiler.chmod(0o755)
    for name in "MAKEFLAGS", "CFLAGS":
        os.environ.pop(name, None)
    os.environ.update(MESH=TREE, CC=str(compiler), LC_ALL="C")
    mesh("new", "votes", "--live", cwd=folder)
    os.chdir(f"{folder}/votes")
    try:
        if sys.argv[3:] == ["cmake"]:
            runs_a_cmake_project()
            shows_differences_at_its_start()
            reaches_its_node_through_another_epmd()
            reserves_the_port_of_its_node()
            reports_a_node_that_it_kills()
        else:
            refuses_bad_input()
            runs_the_loop()
            takes_a_command_and_leaves_no_orphans()
        if sys.argv[3:] == ["asan"]:
            finds_a_use_after_free()
    finally:
        for process in running:
            process.kill()
            process.wait()
