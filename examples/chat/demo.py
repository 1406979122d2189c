#!/usr/bin/env python3
"""Runs the chat: a node with the rooms, and a web server that stands in for your login, without passwords."""
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "support"))
from live_demo import Demo, argument_parser, launch, run

INTRODUCTION = """One node runs the chat, with a durable process for each room, so the messages
survive a kill. A small web server stands in for your login, without passwords."""

if __name__ == "__main__":
    chat = Demo("chat", "Room", INTRODUCTION, kill_shows="the pages reconnect", store="chat.db")
    launch(lambda: run(chat, argument_parser(__doc__).parse_args()))
