#!/bin/sh
# Checks that the sources count each limit of a node, and that a test asserts its counter by name
# (tests/support/limits.h). tests/project/signals/check.sh checks that a test shows the recovery from each limit.
set -eu
cd "$(dirname "$0")/../../.."
export LC_ALL=C
list=src/base/util/log/limits.def
defined=$(sed -nE 's/^LIMIT\(LIMIT_[A-Z_]+, "(.*)"\).*/\1/p' $list)
[ -n "$defined" ] || { echo "$list has no limit"; exit 1; }
sed -nE 's/^LIMIT\((LIMIT_[A-Z_]+),.*/\1/p' $list | while read -r limit; do
    grep -rqw --include='*.c' "$limit" src || { echo "$limit is never counted"; exit 1; }
done
for limit in $defined; do
    grep -rqE --include='*.c' "assert_.*times_reached(_in)?\([^\"]*\"$limit\"\)" tests ||
        { echo "no test asserts times_reached for the limit $limit"; exit 1; }
done
