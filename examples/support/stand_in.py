#!/usr/bin/env python3
"""Stands in for the services that the examples call, on 127.0.0.1.

POST /v1/chat/completions streams a canned answer in the format of the OpenAI-compatible chat API. There is no model.
Any other POST, such as a charge or a bill, is printed and accepted.
"""
import argparse
import contextlib
import json
import re
import sys
import time
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

ANSWER = """This is a canned answer from a stand-in, not from a model. You wrote: “{question}”

It arrives slowly, so that you have time to try three things. Open a second tab, and the same words appear there. \
Press Stop, and they end in both. Or kill the node with the command in your terminal: the answer begins again by \
itself, and runs to this last word."""


class StandIn(BaseHTTPRequestHandler):
    timeout = 30

    def __init__(self, word_ms: int, *args: Any) -> None:
        self.word_ms = word_ms
        super().__init__(*args)

    def do_POST(self) -> None:
        try:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
            if self.path == "/v1/chat/completions":
                self.answer(json.loads(body)["messages"][-1]["content"][:80])
            else:
                self.accept(body)
        except (ValueError, LookupError, TypeError):
            self.send_error(400, "Expected a body in UTF-8, which for a chat is JSON with messages")
        except ConnectionError:
            pass  # the answer was stopped, or the node killed

    def accept(self, body: str) -> None:
        shown = "Idempotency-Key", "webhook-id", "webhook-timestamp", "webhook-signature"
        headers = [f"{key}: {self.headers[key]}" for key in shown if key in self.headers]
        print(f"The stand-in accepts POST {self.path}", *headers, body, sep="\n    ", flush=True)
        self.send_response(204)
        self.end_headers()

    def answer(self, question: str) -> None:
        self.send_response(200)
        self.send_header("Content-Type", "text/event-stream")
        self.end_headers()
        common = {"id": "stand-in", "object": "chat.completion.chunk", "created": int(time.time()), "model": "stand-in"}
        words = [{"content": word} for word in re.findall(r"\s*\S+", ANSWER.format(question=question))]
        for delta in [{"role": "assistant", "content": None}, *words, {}]:
            choice = {"index": 0, "delta": delta, "finish_reason": None if delta else "stop"}
            self.wfile.write(f"data: {json.dumps({**common, 'choices': [choice]})}\n\n".encode())
            time.sleep(self.word_ms / 1000)
        self.wfile.write(b"data: [DONE]\n\n")

    def log_message(self, format: str, *args: Any) -> None:
        pass


def create_server(port: int, word_ms: int) -> ThreadingHTTPServer:
    return ThreadingHTTPServer(("127.0.0.1", port), partial(StandIn, word_ms))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, default=4100)
    try:
        server = create_server(parser.parse_args().port, word_ms=250)
    except OSError as error:
        sys.exit(f"stand_in.py: {error}")
    print(f"A stand-in listens at http://127.0.0.1:{server.server_port}", flush=True)
    with contextlib.suppress(KeyboardInterrupt):
        server.serve_forever()
