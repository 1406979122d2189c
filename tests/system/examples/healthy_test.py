"""Runs every example module under load in a cluster of three, and expects that `mesh doctor` never has a finding.

healthy_test.py MESH MODULE...    in the order of NAMES
"""

import base64
import hmac
import itertools
import json
import os
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

sys.path[:0] = [str(Path(__file__).parents[1] / "gateway"), str(Path(__file__).parents[3] / "examples/support")]
import plaza
import stand_in

NAMES = "greeter", "registry", "account", "checkout", "chat", "agent", "billing"
MESH, MODULES = sys.argv[1], dict(zip(NAMES, (str(Path(path).resolve()) for path in sys.argv[2:])))
SECONDS = 45  # longer than the window of recent counts
is_over = threading.Event()


def post(port, path, body, headers=None):
    with closing(HTTPConnection("127.0.0.1", port, timeout=plaza.PATIENCE_S)) as connection:
        connection.request("POST", path, body, {"Content-Type": "application/json"} | (headers or {}))
        response = connection.getresponse()
        return response.status, response.read()


def call(path, *message, status=200):
    term = {"$tuple": message} if len(message) > 1 else message[0]
    outcome = post(plaza.PRIVATE, f"/call/{path}", json.dumps(term))
    assert outcome[0] == status, (path, outcome)


def greeter(n):
    call("hall/Greeter/door", ":greet", f"guest {n}")


def registry(n):
    call(f"iot/Device/d{n % 500}", ":report", {":model": "T2", ":place": {":site": "Oslo"}, ":sensors": []})
    call("iot/Fleet/all", ":offline", "")


def account(n):
    call(f"accounts/Account/a{n % 50}", ":deposit", 10)
    call(f"accounts/Account/a{n % 50}", ":transfer", f"a{n * n % 50}", 5)


def checkout(n):
    call("shop/Stock/tea", ":supply", 2, 350)
    call(f"shop/Cart/c{n}", ":add", "tea", 2)
    call(f"shop/Cart/c{n}", ":buy")


def billing(n):
    body = json.dumps({"id": f"e{n}", "customer": f"c{n % 20}", "cents": 5, "zone": "UTC", "url": f"{service}/bills"})
    now = str(int(time.time()))
    signature = base64.b64encode(hmac.digest(plaza.SECRET, f"e{n}.{now}.{body}".encode(), "sha256")).decode()
    headers = {"webhook-id": f"e{n}", "webhook-timestamp": now, "webhook-signature": f"v1,{signature}"}
    assert post(plaza.PUBLIC, f"/usage/c{n % 20}", body, headers)[0] < 300
    call(f"billing/Customer/c{n % 20}", ":bill")


def talker(address, event, rooms, expected):
    """Returns a load of 20 users, who push in turn."""
    users = [(plaza.Client(f"{event}-{i}"), f"{address}{i % rooms or ''}") for i in range(20)]
    for client, topic in users:
        assert client.upgrade() == 101 and client.push("phx_join", None, topic).reply() == "ok"

    def push(n):
        client, topic = users[n % len(users)]
        assert client.push(event, {"id": str(n), "text": f"Hello {n}"}, topic).reply() in expected

    return push


def repeat(load):
    for n in itertools.count():
        if is_over.wait(0.002):
            return n
        load(n)


def start(stack, name, flags):
    command = [MESH, "run", "--name", f"{name}@127.0.0.1", "--connect", "a@127.0.0.1", "--wait-for", "2", *flags]
    node = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
    stack.callback(node.terminate)
    return node


def start_cluster(stack):
    for name in "key", "in", "out":
        Path(name).touch(0o600)
        Path(name).write_bytes(plaza.SECRET if name == "key" else b"whsec_" + base64.b64encode(plaza.SECRET))
    front = ["--module", MODULES["greeter"], "--capability", "hall"]
    ports = (
        f"--http 127.0.0.1:{plaza.PRIVATE} --public 127.0.0.1:{plaza.PUBLIC} --jwt-key-file key "
        "--public-module chat:Room=any-token --public-module agent:Agent=any-token "
        "--public-hook /usage/{id}=billing:Customer:{id}"
    ).split()
    back = f"--store c.db --secret in=in --secret out=out --fetch-allow 127.0.0.1 --service payments,url={service}".split()
    back += ["--service", f"model,url={service}/v1"]
    back += [word for name in NAMES[1:] for word in ("--module", MODULES[name])]
    back += [word for name in "iot accounts shop chat agent billing".split() for word in ("--capability", name)]
    for node in [start(stack, "a", front + ports), start(stack, "b", front), start(stack, "c", back)]:
        assert b"is ready" in node.stdout.readline()


def doctor():
    done = subprocess.run([MESH, "doctor", "--node", "a@127.0.0.1"], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "0 findings on 3 nodes\n"), done.stdout + done.stderr


with ExitStack() as cleanup:
    os.chdir(cleanup.enter_context(plaza.temporary_folder()))
    os.environ.update(ERL_EPMD_PORT=str(plaza.PROXY), ERL_EPMD_ADDRESS="127.0.0.1", HOME=os.getcwd())
    os.environ.update(MESH_COOKIE="mesh", no_proxy="127.0.0.1")
    cleanup.callback(cleanup.enter_context(subprocess.Popen([MESH, "epmd", "--address", "127.0.0.1"])).terminate)
    stand_in.StandIn.accept = lambda self, body: (self.send_response(204), self.end_headers())
    stand_in.ThreadingHTTPServer.request_queue_size = 256
    server = stand_in.create_server(0, word_ms=20)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    service = f"http://127.0.0.1:{server.server_port}"
    start_cluster(cleanup)
    cleanup.enter_context(plaza.cleanup)
    loads = [greeter, registry, account, checkout, billing, talker("chat:Room:lobby", "say", 1, {"ok"})]
    loads.append(talker("agent:Agent:talk", "ask", 20, {"ok", "Ask one question at a time."}))
    with ThreadPoolExecutor(len(loads)) as pool:
        rounds = [pool.submit(repeat, load) for load in loads]
        try:
            end = time.monotonic() + SECONDS
            while time.monotonic() < end and not any(each.done() for each in rounds):
                doctor()
        finally:
            is_over.set()
    print("rounds of each load:", *(each.result() for each in rounds))
    assert min(each.result() for each in rounds) > 100
    doctor()
