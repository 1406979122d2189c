#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, and its variables
# Runs kubernetes.py with the module that the manifest expects.
#   kubernetes_test.sh MESH
sources=$(cd "$(dirname "$0")/../../.." && pwd)
. "$sources/tests/support/lib.sh"
cd "$dir" || exit
run 0 "$program" new game --live
run 0 make -C game game.so MESH="$sources"
"$sources/tests/project/install/kubernetes.py" "$program" game/game.so "$sources"
