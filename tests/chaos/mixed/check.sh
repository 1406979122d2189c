#!/bin/sh
# The sources of the scenario are formatted, and compile without a warning.
#   check.sh FOLDER    an absolute path, for what is compiled
set -eu
cd "$(dirname "$0")"
../../../scripts/tested.sh elixir || exit 0
mix format --check-formatted
elixirc --warnings-as-errors --ignore-module-conflict -o "$1" ./*.ex
