#!/bin/sh
# Installs missing packages, builds, and runs examples/agent until Ctrl-C. The conversations stay in build/demo-agent.
# AGENT_URL, AGENT_MODEL and AGENT_KEY_FILE select a real model. Arguments go to the program; see --help.
set -eu
cd "$(dirname "$0")/../.."
scripts/deps.sh agent >&2
TARGET="mesh agent" scripts/build.sh release >&2
exec examples/agent/demo.py --mesh build/release/mesh --module build/release/examples/agent.so \
    --data build/demo-agent "$@"
