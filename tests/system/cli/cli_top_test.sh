#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh top on two nodes: --once as text and JSON, and the full-screen mode on a terminal.
#   cli_top_test.sh MESH MODULE    MODULE: a shared object with the module Greeter
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
export HOME="$dir"
printf 'mesh' >"$dir/.erlang.cookie"
chmod 400 "$dir/.erlang.cookie"

# What is told before anybody is asked.
run 2 "$program" top </dev/null
has_error '^mesh top: not a terminal; use --once for a single report$'
run 2 "$program" top --json
has_error '^mesh top: --json requires --once$'
run 2 "$program" top --once --interval 0
has_error '^mesh top: --interval: expected seconds from 1 to 3600, got "0"$'
run 2 "$program" top hall
has_error '^mesh top: expected flags, got "hall"$'
run 2 "$program" top --onc
has_error 'did you mean --once\?$'

"$program" epmd --address 127.0.0.1 2>"$dir/epmd.err" &
await grep -q 'epmd listening' "$dir/epmd.err"
for n in a b; do
    "$program" run --name "$n@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 --connect b@127.0.0.1 \
        --wait-for 1 --module "$module" --capability hall >"$dir/$n.out" 2>"$dir/$n.err" &
    eval "pid_$n=$!"
done
for n in a b; do
    await grep -q ' is ready; connected to 1 node' "$dir/$n.out"
done

# Load for as long as the file is there, also if this fails: calls one after the other, of a process on each of many ids.
: >"$dir/load"
(
    i=0
    while [ -e "$dir/load" ] && [ "$i" -lt 5000 ]; do
        i=$((i + 1))
        "$program" call hall Greeter "id$i" '{:greet, "Ann"}' --node a@127.0.0.1 >/dev/null 2>&1 || true
    done
) &
load=$!

# For people: every node has its row, and the target, which calls, a rate after a while.
once() {
    run 0 "$program" top --once "$@"
}
calling() {
    once --json && perl -MJSON::PP -0ne '
        my $top = decode_json($_);
        my ($a) = grep { $_->{node} eq "a\@127.0.0.1" } @{$top->{nodes}};
        exit !($a->{calls_per_s} > 0 && $a->{call_p99_ns} > 0 && $top->{most_called}[0]{module} eq "Greeter")' "$dir/out"
}
await calling
perl -MJSON::PP -0ne '
    my $top = decode_json($_);
    exit !(@{$top->{nodes}} == 2 && $top->{capabilities}[0]{capability} eq "hall" && ref $top->{busy} eq "ARRAY" &&
        ref $top->{waiting} eq "ARRAY" && ref $top->{moves} eq "ARRAY")
' "$dir/out" || fail "not what --json promises"
once --node b@127.0.0.1 --interval 1
has '^NODE +STATE +CALLS/S +P50 US +P99 US +ERRORS/S +PROCS +WAITING +HELD +PARKED +'
has '^a@127\.0\.0\.1 +up +[0-9]+\.[0-9] '
has '^b@127\.0\.0\.1 +up +[0-9]+\.[0-9] '
has '^hall +2 +4096 +capped +ok$'
rm "$dir/load"
wait "$load"

# On a terminal of 24 lines and 80 columns: what it was given is in $dir/screen; how it was set before and after, and the
# exit code, in files. Keys come through a pipe. In the background of a shell without jobs top is in its group, where
# the window's signal goes to; its input has to be named, being /dev/null otherwise.
cat >"$dir/session.sh" <<'EOF'
stty rows 24 cols 80
tty >"$dir/tty"
stty -g >"$dir/stty.before"
code=0
"$program" top --node a@127.0.0.1 <"$(cat "$dir/tty")" &
echo "$!" >"$dir/top.pid"
wait "$!" || code=$?
stty -g >"$dir/stty.after"
echo "$code" >"$dir/code"
EOF
export dir program
mkfifo "$dir/keys"

# drawn N: so often at least has it been drawn.
drawn() {
    [ "$(tr '\033' '\n' <"$dir/screen" | grep -c '^\[Hmesh top: a@127')" -ge "$1" ]
}
begin() {
    rm -f "$dir/code" "$dir/top.pid" "$dir/tty"
    : >"$dir/screen"
    TERM=xterm script -qfc "sh $dir/session.sh" "$dir/screen" <"$dir/keys" >/dev/null 2>&1 &
    session=$!
    exec 3>"$dir/keys"
    await drawn 1
}
restored() {
    await test -s "$dir/code"
    exec 3>&-
    wait "$session" || true
    [ "$(cat "$dir/code")" = 0 ] || fail "top ended with $(cat "$dir/code")"
    cmp -s "$dir/stty.before" "$dir/stty.after" || fail "the terminal is not as it was"
    grep -q "$(printf '\033')\\[?1049l" "$dir/screen" || fail "the other screen has been left on"
    grep -q "$(printf '\033')\\[?25h" "$dir/screen" || fail "the cursor is gone"
}
begin
await drawn 3
grep -q 'b@127.0.0.1  *up' "$dir/screen" || fail "b is not on the screen"
! grep -q 'TIMEOUTS/S' "$dir/screen" || fail "a column too many for 80 places"
stty -F "$(cat "$dir/tty")" cols 200
await grep -q 'TIMEOUTS/S' "$dir/screen" # it follows the window
printf 'q' >&3
restored

# By Ctrl-C as a key, and by a signal.
begin
printf '\003' >&3
restored
begin
kill -TERM "$(cat "$dir/top.pid")"
restored

# A node that stands still has a row that says so, and the others have theirs. After some seconds it is given up, and
# has none: on a busy machine that may come first, or the others be late, too, and then it is tried again.
# shellcheck disable=SC2154 # pid_b: by eval
shown_still() {
    "$program" nodes --node a@127.0.0.1 | grep -q '^b@127.0.0.1 .* up ' || return 1
    kill -STOP "$pid_b"
    code=0
    "$program" top --once --node a@127.0.0.1 --timeout-ms 500 >"$dir/out" 2>"$dir/err" || code=$?
    kill -CONT "$pid_b"
    [ "$code" = 1 ] && ! grep -q 'a@127.0.0.1' "$dir/err"
}
await shown_still
has '^a@127\.0\.0\.1 +up +[0-9]+\.[0-9] '
has '^b@127\.0\.0\.1 +no answer +- '
has_error '^mesh top: b@127\.0\.0\.1 did not respond within 500 ms$'

# When the one that is asked stands still another one is, and it has a row that says so. When nobody answers the first
# line says why, and keys and the window are heard. top can only turn to b after it has seen b, and a may have
# dropped b while b was stopped.
begin
await grep -q 'b@127.0.0.1  *up' "$dir/screen"
# shellcheck disable=SC2154 # pid_a: by eval
kill -STOP "$pid_a"
await grep -q 'mesh top: b@127' "$dir/screen"
await grep -q 'a@127.0.0.1.*\(no answer\|gone\)' "$dir/screen"
kill -STOP "$pid_b"
await grep -q 'b@127.0.0.1 did not respond within 1000 ms\|connect to b@127.0.0.1' "$dir/screen"
stty -F "$(cat "$dir/tty")" cols 200
await grep -q 'TIMEOUTS/S' "$dir/screen"
printf 'q' >&3
restored
