#!/bin/sh
# Runs shellcheck over the project's shell scripts.
set -eu
cd "$(dirname "$0")/../.."
scripts/check/tested.sh shellcheck || exit 0
{
    echo .ci/run
    echo deploy/bash-completion/mesh
    find scripts tests examples bench deploy -name '*.sh'
    find tests/system/private/stand_ins -type f
} | xargs shellcheck
