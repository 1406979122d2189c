#!/bin/sh
# Runs all linters, the slowest last. All of them run, and any finding fails the script.
set -u
cd "$(dirname "$0")/../.." || exit 1
failed=""

# lint NAME COMMAND…
lint() {
    name="$1"
    shift
    echo "Checking: $name"
    "$@" || failed="$failed $name"
}

lint layers scripts/check/layers.sh
lint names scripts/check/names.sh
lint declarations scripts/check/declarations.sh
lint pyflakes scripts/check/python.sh lint
lint mypy scripts/check/python.sh types
lint elixir tests/chaos/mixed/check.sh "$PWD/build/elixir"
lint javascript scripts/check/page.sh
lint shellcheck scripts/check/shellcheck.sh
lint clang-format scripts/check/format.sh --check
lint clang-tidy scripts/check/tidy.sh
[ -z "$failed" ] || {
    echo "lint found something in:$failed" >&2
    exit 1
}
