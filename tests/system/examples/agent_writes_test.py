"""Counts the bytes that a node writes while examples/agent streams a long answer: agent_writes_test.py MESH AGENT

The model sends a token only when the client has the previous one, so each has a commit of its own, as with a real
model. A commit costs SQLite at least one page, whatever it holds. All else, with the node's sockets, must stay under
5 MB for the 4,000 tokens of the long form (LONG_TESTS), and in proportion for the short form.
"""

import json
import os
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).parents[1] / "gateway"))
import plaza

MESH, AGENT = (str(Path(path).resolve()) for path in sys.argv[1:3])
TOKENS = 4000 if "LONG_TESTS" in os.environ else 1000
PAGE_BYTES, MAX_TOKEN_BYTES = 4096, 5_000_000 // 4000
QUESTION = "Why? " * 400
TOPIC = "agent:Agent:main"


def hear(client: plaza.Client, event: str) -> Any:
    """Reads up to the next such event, and returns its payload."""
    while True:
        size = client.input.read(2)[1]
        size = size if size < 126 else int.from_bytes(client.input.read(2 if size == 126 else 8), "big")
        message = json.loads(client.input.read(size))
        if message[3] == event:
            return message[4]


def chunk(content: str, ending: str | None = None) -> bytes:
    return f"data: {json.dumps({'choices': [{'delta': {'content': content}, 'finish_reason': ending}]})}\n\n".encode()


def written(pid: int) -> int:
    return int(Path(f"/proc/{pid}/io").read_text().split("wchar:")[1].split()[0])


with ExitStack() as stack:
    os.chdir(stack.enter_context(plaza.temporary_folder()))
    listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    listener.settimeout(plaza.PATIENCE_S)
    command = [MESH, "run", "--module", AGENT, "--capability", "agent", "--store", "agent.db", "--spin-us", "0"]
    command += ["--service", f"model,url=http://127.0.0.1:{listener.getsockname()[1]}"]
    command += ["--public", f"127.0.0.1:{plaza.PUBLIC}", "--public-module", "agent:Agent=anonymous"]
    command += ["--socket-heartbeat-ms", str(plaza.NEVER_MS)]
    environment = os.environ | {"no_proxy": "127.0.0.1"}
    node = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE, env=environment))
    stack.callback(node.kill)
    stack.enter_context(plaza.cleanup)
    assert node.stdout is not None and b"is ready" in node.stdout.readline()

    tab = plaza.Client("")
    assert tab.upgrade() == 101 and tab.push("phx_join", None, TOPIC).reply() == "ok"
    before = written(node.pid)
    assert tab.push("ask", {"id": "1", "text": QUESTION}, TOPIC).reply() == "ok"
    model = stack.enter_context(listener.accept()[0])
    model.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    model.sendall(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nConnection: close\r\n\r\n")
    tokens = [f"{n:04}" for n in range(TOKENS)]
    for token in tokens:
        model.sendall(chunk(token))
        assert hear(tab, "token")["content"] == token
    model.sendall(chunk("", "stop"))
    model.shutdown(socket.SHUT_WR)
    assert hear(tab, "ended") == {"id": "1", "question": QUESTION, "answer": "".join(tokens), "ending": "stop"}
    count = written(node.pid) - before
    print(f"{count} bytes for {TOKENS} tokens")
    assert count < TOKENS * (PAGE_BYTES + MAX_TOKEN_BYTES)
