#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests `mesh reload` on one node and on a cluster, with a WebSocket client that stays connected.
#   cli_reload_test.sh MESH FIRST SECOND    reloaded.c with both layouts
. "$(dirname "$0")/../../support/lib.sh"
first="$2" second="$3"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh MESH_SPIN_US=0
http="127.0.0.1:$(free_ports 1)" public="127.0.0.1:$(free_ports 1)"
cd "$dir" || exit

# start NAME FLAGS…: the node has the file NAME.so and the capability NAME.
start() {
    name="$1"
    shift
    cp "$first" "$name.so"
    "$program" run --name "$name@127.0.0.1" --module "$name.so" --capability "$name,shards=4" --store "$name.db" \
        "$@" >"$name.log" 2>&1 &
    await grep -q 'is ready' "$name.log"
}
# adds NODE TOTAL LAYOUT
adds() {
    run 0 curl -fsS "http://$http/call/$1/Tally/id" -H 'Content-Type: application/json' -H 'Mesh-Timeout-Ms: 100000' -d 1
    has "[^0-9]$2,$3[^0-9]"
}
# install BEHAVIOUR FILE
install() { perl -0777 -pe "s/behaviour:-/behaviour:$1/" "$second" >"$2"; }
reload() {
    exit_code="$1"
    shift
    run "$exit_code" "$program" reload --node a@127.0.0.1 --timeout-ms 100000 --wait-ms 100000 "$@"
}

run 2 "$program" reload --only-reloadable
has_error 'requires --all'
run 2 "$program" reload --wait-ms soon
has_error 'expected a number from 1 to 600000'

# ---- One node ----
start a --reloadable --http "$http" --public "$public" --public-module a:Tally=anonymous
adds a 1 1
cp "$first" a.so
adds a 2 1
reload 0
has '^a@127.0.0.1 +unchanged +0 +0 +0 +0 +[0-9a-f]{16,}$'

run 0 "$program" call a Tally id :register --node a@127.0.0.1 --timeout-ms 100000
has_line 0

# The client joins, waits for the reload, and pushes an event on the same connection.
cp "$second" a.so
# shellcheck disable=SC2016 # Perl's variables
run 0 perl -I"$support_dir/net" -MWebSocketClient -e '
    alarm 200;
    my ($s) = open_websocket(shift, "", "Host: localhost");
    sub push_event { my $m = qq(["1","$_[0]","a:Tally:room","$_[1]",{}]); print $s pack("CCN", 129, 128 + length $m, 0), $m }
    sub print_frame { read($s, my $head, 2) == 2 or die "closed"; read($s, my $m, ord substr $head, 1); print "$m\n" }
    push_event(1, "phx_join");
    print_frame();
    system(@ARGV) == 0 or die "no reload";
    push_event(2, "add");
    print_frame() for 1 .. 2' "$public" "$program" reload a@127.0.0.1 --timeout-ms 100000 --wait-ms 100000
has '^\["1","1",.*"ok".*\[1,1\]'
has '^a@127.0.0.1 +reloaded +2 +0 +0 +0 '
has '^\["1","2",.*"ok".*\[2,2\]'
has '"layout",2\]$'
adds a 3 2
# The old terminate has tried to remove the global name.
run 0 "$program" call a Tally id :is_registered --node a@127.0.0.1 --timeout-ms 100000
has_line true

install c a.so
reload 1
has_error "^mesh reload: a@127.0.0.1: /.*/a.so: it crashes while loading: Segmentation fault$"
has '^a@127.0.0.1 +failed '
install r a.so
reload 1 --json
has '"result": "refused", "switched": 0, "waiting": 0, "refused": [12], .*"why": "processes refused the new code'
has_error 'the first is a Tally (id|room): .*MESH_ENOMATCH'
adds a 4 2
run 0 curl -fsS "http://$http/metrics"
has '^mesh_module_file_info\{file="/.*/a.so",build="[0-9a-f]+"\} 1$'
has '^mesh_reloads_failed_total\{file="/.*/a.so"\} 1$'
has_line 'mesh_reloads_total 2'
has '^mesh_old_code_processes\{reason="refused"\} [12]$'
run 0 curl -sS -o /dev/null -w '%{http_code}\n' -X POST -H 'Content-Type: application/json' "http://$http/admin/reload"
has_line 404

# ---- A cluster ----
start b --reloadable --connect a@127.0.0.1 --wait-for 1
start c --reloadable --connect a@127.0.0.1 --wait-for 2
start d --connect a@127.0.0.1 --wait-for 3
cp "$first" a.so
head -c 1000 "$second" >b.so
cp "$second" c.so
cp "$second" d.so
reload 1 --all
has_error '^mesh reload: d@127.0.0.1: the node is not reloadable'
has '^a@127.0.0.1 +not tried '
reload 1 --all --only-reloadable
has_error '^mesh reload: b@127.0.0.1: .*b.so: the file is truncated'
has '^a@127.0.0.1 +reloaded '
has '^b@127.0.0.1 +failed '
has '^c@127.0.0.1 +not tried '
has '^d@127.0.0.1 +skipped '
adds a 5 1
adds b 1 1
adds c 1 1
perl -0777 -pe 's/_ZSt6shared/_ZN5sharedE/g' "$second" >b.so
reload 0 --all --only-reloadable
has '^a@127.0.0.1 +unchanged +0 '
has '^c@127.0.0.1 +reloaded +1 '
has_error 'warning: b@127.0.0.1: .* share C\+\+ statics such as _ZN5sharedE'
adds b 2 2
reload 0 --all --status
has '^c@127.0.0.1 +reloadable +1 +0 +0 +0 +[0-9a-f]+$'
has '^d@127.0.0.1 +not reloadable '
run 1 "$program" reload d@127.0.0.1
has_error 'start it with --reloadable'

# Typed routes and descriptions have the new methods at once.
run 0 curl -fsS -X POST "http://$http/call/a/Tally/id/first" -H 'Content-Type: application/json'
install m a.so
reload 0
run 0 curl -fsS -X POST "http://$http/call/a/Tally/id/second" -H 'Content-Type: application/json'
run 0 curl -fsS "http://$http/openapi.json"
has '/call/a/Tally/\{id\}/second'

# A node that is not reloadable has a private copy too, and its crash report names the file.
adds d 1 1
run 1 "$program" call d Tally id :crash --node d@127.0.0.1
await grep -qE '^\./d\.so\(reloaded_crash\+0x' d.log

# ---- A new file that has reached only one machine ----
# start_in NAME FLAGS…: the node has the file NAME/app.so.
start_in() {
    name="$1"
    shift
    mkdir "$name"
    cp "$first" "$name/app.so"
    "$program" run --name "$name@127.0.0.1" --module "$name/app.so" --capability "$name,shards=4" --reloadable \
        --store "$name.db" "$@" >"$name.log" 2>&1 &
    await grep -q 'is ready' "$name.log"
}
start_in fresh
start_in stale --connect fresh@127.0.0.1 --wait-for 1
cp "$second" fresh/app.so
run 1 "$program" reload --all --node fresh@127.0.0.1 --timeout-ms 100000
has '^stale@127.0.0.1 +unchanged '
has_error '^mesh reload: the builds of app.so differ: fresh@127.0.0.1 has [0-9a-f]+, but stale@127.0.0.1 has [0-9a-f]+$'
cp "$second" stale/app.so
run 0 "$program" reload --all --node fresh@127.0.0.1 --timeout-ms 100000

# ---- Builds that load, and fail later ----
# stops_at NAME BEHAVIOUR WAIT_MS: reloads the cluster of NAME and NAME_next, which must keep the old code.
stops_at() {
    start "$1_next" --reloadable --connect "$1@127.0.0.1" --wait-for 1
    install "$2" "$1.so"
    install "$2" "$1_next.so"
    run 1 "$program" reload --all --node "$1_next@127.0.0.1" --timeout-ms 100000 --wait-ms "$3"
    has "^$1_next@127.0.0.1 +not tried "
}
for node in crashes aborts hangs; do
    start $node --reloadable
    run 0 "$program" call $node Tally id :add --node $node@127.0.0.1 --timeout-ms 100000
done
stops_at crashes C 100000
has '^crashes@127.0.0.1 +(failed|unknown) '
stops_at aborts S 100000
has '^aborts@127.0.0.1 +(failed|unknown) '
stops_at hangs H 500
has_error 'has not returned for hangs Tally id$'

start waits --reloadable
"$program" call waits Tally id :never --node waits@127.0.0.1 --timeout-ms 100000 >/dev/null 2>&1 &
await grep -q 'owes a reply' waits.log
stops_at waits C 1
has '^waits@127.0.0.1 +waiting +0 +1 '
run 0 "$program" reload --all --node waits@127.0.0.1 --timeout-ms 100000 --wait-ms 1

# A node that has the new code ends while the next one is reloaded.
start ends --reloadable
ends="$!"
start ends_next --reloadable --connect ends@127.0.0.1 --wait-for 1
cp "$second" ends.so
install w ends_next.so
mkfifo gate
(exec 3>gate && rm gate && kill -KILL "$ends") &
run 1 "$program" reload --all --node ends_next@127.0.0.1 --timeout-ms 100000
has '^ends_next@127.0.0.1 +reloaded '
has_error 'ends@127.0.0.1'

# A constructor that returns in the canary and then hangs does not keep the node from exiting.
start stuck --reloadable --drain-ms 100
stuck="$!"
install n stuck.so
"$program" reload stuck@127.0.0.1 --timeout-ms 100000 >/dev/null 2>&1 &
await grep -q 'hangs in the node' stuck.log
kill "$stuck"
await test ! -e "/proc/$stuck/exe"
