#!/usr/bin/env python3
"""Runs the agent: a node with the conversations, and a web server that stands in for your login.

Without --url, a stand-in plays the model, with a canned answer.
The login has no password, so with --host anybody who reaches the page can use your model.
"""
import argparse
import os
import re
import sys
import threading
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "support"))
import stand_in
from live_demo import Demo, argument_parser, launch, run

INTRODUCTION = "One node runs the agent, with a durable process for each conversation.\n"
STAND_IN = """The model is a stand-in, whose answer is canned. For a real one, name a server
with the OpenAI-compatible chat API, and a file with the key if it needs one:
    make demo-agent AGENT_URL=https://HOST/v1 AGENT_MODEL=NAME AGENT_KEY_FILE=FILE"""


def parse_arguments() -> argparse.Namespace:
    parser = argument_parser(__doc__)
    for flag, variable, meaning in (
        ("--url", "AGENT_URL", "a server with the OpenAI-compatible chat API, up to /chat/completions"),
        ("--model", "AGENT_MODEL", "the name of a model of that server"),
        ("--key-file", "AGENT_KEY_FILE", "a file with the API key, which only the node reads"),
    ):
        parser.add_argument(flag, default=os.environ.get(variable), help=f"{meaning}; default: ${variable}")
    parser.add_argument("--word-ms", type=int, default=250, help="the stand-in's pause after each word")
    args = parser.parse_args()
    # The errors quote no value, since it may be a key in the wrong place.
    if bool(args.url) != bool(args.model) or (args.key_file and not args.url):
        parser.error("a real model needs both --url and --model (AGENT_URL and AGENT_MODEL)")
    if args.url and not re.fullmatch(r"https?://[^\s@?,\\]+", args.url):
        parser.error("--url (AGENT_URL): expected http:// or https://, a host and a path, without credentials or query")
    if args.key_file and not os.path.isfile(os.path.expanduser(args.key_file)):
        parser.error("--key-file (AGENT_KEY_FILE): expected the path of a file that holds the key")
    return args


def main() -> int:
    args = parse_arguments()
    if args.url:
        url, store, source = args.url, "agent.db", f"It asks the model {args.model} at {args.url}"
    else:
        server = stand_in.create_server(0, args.word_ms)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        os.environ["no_proxy"] = "127.0.0.1"
        # The store is a separate one, so that canned answers never pass for those of a model.
        url, store, source = f"http://127.0.0.1:{server.server_port}/v1", "stand-in.db", STAND_IN
    os.environ["AGENT_MODEL"] = args.model or "stand-in"
    flags = ["--service", f"model,url={url}"]
    if args.key_file:
        flags = ["--service", f"model,url={url},bearer=key", "--secret", f"key={os.path.expanduser(args.key_file)}"]
    about = {"model": args.model, "isStandIn": not args.url}
    return run(Demo("agent", "Agent", INTRODUCTION + source, "an answer begin again", store, flags, about), args)


if __name__ == "__main__":
    launch(main)
