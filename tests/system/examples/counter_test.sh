#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Checks the output of the counter example, which makes three calls to two processes. In C it also invokes a method.
. "$(dirname "$0")/../../support/lib.sh"

run 0 "$program"
sed 's/ from process [0-9]* on / from process N on /' "$dir/out" >"$dir/seen"
cat >"$dir/wanted" <<'END'
apples {:ok, 1}   from process N on demo@127.0.0.1
pears  {:ok, 10}  from process N on demo@127.0.0.1
apples {:ok, 3}   from process N on demo@127.0.0.1
END
[ "${program##*/}" = counter_cpp ] || echo "apples 7, from the method itself" >>"$dir/wanted"
cmp -s "$dir/wanted" "$dir/seen" || fail "another output than expected"

pid_of() {
    sed -n "$1s/.*process \([0-9]*\) on.*/\1/p" "$dir/out"
}
[ "$(pid_of 1)" = "$(pid_of 3)" ] || fail "one id was answered by two processes"
[ "$(pid_of 1)" != "$(pid_of 2)" ] || fail "two ids were answered by one process"
