#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Runs the client subcommands against a three-node cluster, and checks their tables, --json output and errors.
#   cli_cluster_test.sh MESH MODULE    MODULE: a shared object with the modules Greeter and Echo
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
node_port=$(free_ports 1) # for a node without epmd
export HOME="$dir"
pids=""

# Before any node runs.
run 2 "$program" nodes
has_error "^mesh nodes: without --cookie or --cookie-file: $dir/\.erlang\.cookie: No such file"
printf 'mesh' >"$dir/.erlang.cookie"
chmod 400 "$dir/.erlang.cookie"
run 1 "$program" nodes
has_error '^mesh nodes: no node is running on this machine \(epmd: connection refused\); use --node for a remote node$'

# An epmd of its own: one of the nodes would else be it, and be stopped below.
"$program" epmd --address 127.0.0.1 2>"$dir/epmd.err" &
pids=$!
await grep -q 'epmd listening' "$dir/epmd.err"
run 1 "$program" nodes
has_error '^mesh nodes: no local Mesh C node can be queried; epmd lists no nodes; use --node to select a node$'

# One that hangs says nothing; a node can be asked all the same, by its port.
kill -STOP "$pids"
run 1 "$program" nodes
has_error '^mesh nodes: the local epmd does not respond \(.*To bypass epmd, use --node NAME --no-epmd --port PORT$'
kill -CONT "$pids"

for n in a b c; do
    "$program" run --name "$n@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 --connect b@127.0.0.1 \
        --connect c@127.0.0.1 --wait-for 2 --module "$module" --capability hall >"$dir/$n.out" 2>"$dir/$n.err" &
    eval "pid_$n=$!"
    pids="$pids $!"
done
for n in a b c; do
    await grep -q ' is ready; connected to 2 nodes, 1 capabilities known$' "$dir/$n.out"
done

# Until all shards are where the ring says: then what follows does not depend on who was first.
settled() {
    "$program" stats --json >"$dir/settled" && perl -0ne '
        my $held = 0; my $good = 1;
        while (/"held": (\d+)/g) { $held += $1; $good &&= $1 > 1000 }
        exit !($good && $held == 4096)' "$dir/settled"
}
await settled

# Who is there.
run 0 "$program" nodes
has '^NODE +KIND +STATE +VERSION +UPTIME S +PROCESSES +LINKS +CAPABILITIES$'
for n in a b c; do
    has "^$n@127\.0\.0\.1 +c +up +$("$program" --version | cut -d ' ' -f 2) +[0-9]+ +0 +2 +hall\$"
done
[ "$(wc -l <"$dir/out")" = 4 ] || fail "more rows than nodes"
run 0 "$program" nodes --node b@127.0.0.1 --json
has '^\[\{"node": "a@127\.0\.0\.1", "kind": "c", "state": "up", .*"links": 2, "capabilities": \["hall"\]\},$'
printf 'name: c@127.0.0.1\ncookie: mesh\n' >"$dir/c.yml"
rm -f "$dir/.erlang.cookie"
run 0 "$program" nodes --config "$dir/c.yml"
run 0 "$program" nodes --cookie mesh
printf 'mesh\n' >"$dir/.erlang.cookie"
chmod 400 "$dir/.erlang.cookie"

# What they can do, and where it is.
run 0 "$program" capabilities
has '^hall +3 +4096 +capped +ok$'
run 0 "$program" capabilities --json
has_line '[{"capability": "hall", "nodes": 3, "shards": 4096, "strategy": "capped", "state": "ok"}]'
run 0 "$program" ring hall
has '^NODE +WEIGHT +SHARDS +PERCENT +MOVED IF IT LEFT$'
has '^a@127\.0\.0\.1 +1 +1375 +33\.6 +1375$'
run 0 "$program" ring hall --json
has '^\[\{"node": "a@127\.0\.0\.1", "weight": 1, "shards": 1375, "percent": 33\.6, "moved_if_it_left": 1375\},$'
run 0 "$program" ring hall a@127.0.0.1
has '^a@127\.0\.0\.1 +1375 +0 +0$'
has_line '1375 shards would move; the minimum is 1375'
run 0 "$program" ring hall a # with the host of the node that is asked
has '^a@127\.0\.0\.1 +1375 +0 +0$'
run 0 "$program" ring hall a@127.0.0.1 --json
has '^\[\{"node": "a@127\.0\.0\.1", "shards": 1375, "shards_after": 0, "gets": 0\},$'
run 2 "$program" ring ''
has_error '^mesh ring: a name must be 1 to 255 bytes of UTF-8'
run 1 "$program" ring nowhere
has_error '^mesh ring: MESH_ENOCAPABILITY: no node has this capability$'
run 1 "$program" ring hall d@127.0.0.1
has_error '^mesh ring: MESH_EINVAL: the node has no shards of this capability$'

# Calls, through any node.
for n in a b c; do
    run 0 "$program" call hall Greeter ann '{:greet, "Ann"}' --node "$n@127.0.0.1"
done
has_line '{:hello, "Ann", 3}'
run 0 "$program" call hall Greeter ann '{:greet, "Ann"}' --json
has '^\{"node": "[abc]@127\.0\.0\.1", "reply": "\{:hello, \\"Ann\\", 4\}"\}$'
run 0 "$program" call hall Echo -- -1 '%{list: [1, -2.5], text: "é"}'
has_line '%{list: [1, -2.5], text: "é"}'
run 0 "$program" call hall Echo x
has_line 'nil'
run 1 "$program" call hall Greeter ann :what
has_error '^mesh call: MESH_ECRASHED: .*: :what$'
run 1 "$program" call nowhere Greeter ann
has_error '^mesh call: MESH_ENOCAPABILITY: '
run 1 "$program" call hall Nobody ann
has_error '^mesh call: MESH_ENOMODULE: '
run 2 "$program" call hall Greeter ann '{:greet'
has_error '^mesh call: PAYLOAD: expected a term, got "\{:greet": syntax error at column 8$'
run 2 "$program" call hall Greeter ann nil '%{'
has_error '^mesh call: INIT-ARG: expected a term, got "%\{": syntax error at column 3$'
run 2 "$program" call hall Greeter
has_error '^mesh call: expected an id$'
run 2 "$program" call hall Greeter ann nil nil nil
has_error '^mesh call: unexpected argument "nil"$'
run 2 "$program" call hall Greeter ''
has_error '^mesh call: an id must be 1 to 4096 bytes$'
run 0 "$program" cast hall Greeter ann '{:greet, "Ann"}'
[ ! -s "$dir/out" ] || fail "a cast has output"
run 0 "$program" cast hall Greeter ann nil --json
has_line '{"sent": true}'
run 2 "$program" cast hall Greeter ann ']'
run 1 "$program" cast nowhere Greeter ann

# Whoever asks is not in epmd's list, where nodes that go by it (--local-epmd, libcluster) would find and dial it.
! grep -q 'name=mesh-' "$dir/epmd.err" || fail "epmd has been told of who asks"

# Nor does it leave a line in a node's log.
links=$(grep -c 'connected peer=' "$dir/a.err")
run 0 "$program" nodes --node a@127.0.0.1
run 0 "$program" capabilities --node a@127.0.0.1
[ "$(grep -c 'connected peer=' "$dir/a.err")" = "$links" ] || fail "the log of a has who asked: $(tail -n 3 "$dir/a.err")"

# Numbers.
run 0 "$program" stats
has '^NODE +HELD +PROCESSES +SUSPENDED +CALLS +CASTS +CRASHES .*CALL P99 US$'
has '^a@127\.0\.0\.1 +1375 '
run 0 "$program" stats hall --json
perl -0ne 'my $calls = 0; $calls += $1 while /"calls": (\d+)/g; exit($calls != 7)' "$dir/out" || fail "other than 7 calls"
has '"call_p999_ns": [0-9]+, '
run 2 "$program" stats ''
has_error '^mesh stats: a name must be 1 to 255 bytes of UTF-8'
run 1 "$program" stats nowhere
has_error '^mesh stats: no node has this capability$'
run 0 "$program" ps --waiting
has_line 'NODE  MODULE  ID  SINCE MS  WAITS FOR  OF MODULE  OF ID'
run 0 "$program" ps --waiting --json
has_line '[]'
run 2 "$program" ps
has_error '^mesh ps: expected --waiting or --busy$'
run 2 "$program" ps --busy --waiting
has_error '^mesh ps: expected --waiting or --busy, not both$'
run 0 "$program" ps --busy
has '^NODE +MODULE +ID +STATE +CORE % +MAILBOX +HANDLER MS$'

# What cannot be, and why.
run 1 "$program" nodes --node a@127.0.0.1 --cookie other
has_error '^mesh nodes: cannot connect to a@127\.0\.0\.1: .*cookies differ$'
run 1 "$program" nodes --cookie other
has_error '^mesh nodes: no local Mesh C node accepts this cookie; epmd lists a b c; use --node to select a node$'
has_error '^Check --cookie'
run 1 "$program" nodes --node d@127.0.0.1
has_error '^mesh nodes: cannot connect to d@127\.0\.0\.1: not registered with the epmd on its host$'
run 1 "$program" nodes --node a@localhost
has_error '^mesh nodes: cannot connect to a@localhost: a node with a different name answered$'
run 2 "$program" nodes --node 'a b'
has_error '^mesh nodes: --node: expected '
run 2 "$program" nodes --no-epmd --port 9000
has_error '^mesh nodes: --no-epmd requires --node$'
run 2 "$program" nodes --nod a
has_error '^mesh nodes: unknown flag "--nod"; did you mean --node\?$'
run 2 "$program" nodes --timeout-ms 0
has_error '^mesh nodes: --timeout-ms: expected a number from 1 to 3600000, got "0"$'
run 2 "$program" nodes extra
has_error '^mesh nodes: unexpected argument "extra"$'

# One whose host is nobody's is found all the same: it tells its name.
"$program" run --name far@no-such-host.invalid --listen 127.0.0.1 --cookie far >"$dir/far.out" 2>"$dir/far.err" &
pid_far=$!
pids="$pids $pid_far"
await grep -q ' is ready' "$dir/far.out"
run 0 "$program" nodes --cookie far
has '^far@no-such-host\.invalid +c +up '
run 0 "$program" nodes --cookie far --node far
has '^far@no-such-host\.invalid +c +up '
kill "$pid_far"
wait "$pid_far"
pids="${pids% *}"

# A node without an epmd, whose file says how it is reached.
printf 'name: d@127.0.0.2\ncookie: mesh\nlisten: 127.0.0.2\nno-epmd: true\nport: %s\n' "$node_port" >"$dir/d.yml"
"$program" run --config "$dir/d.yml" --capability solo >"$dir/d.out" 2>"$dir/d.err" &
pid_d=$!
pids="$pids $pid_d"
await grep -q '^d@127\.0\.0\.2 is ready' "$dir/d.out"
run 0 "$program" capabilities --config "$dir/d.yml"
has '^solo +1 +4096 +capped +ok$'
run 0 "$program" ring solo --no-epmd --port "$node_port" --node d@127.0.0.2 --json
has_line '[{"node": "d@127.0.0.2", "weight": 1, "shards": 4096, "percent": 100.0, "moved_if_it_left": null}]'
run 2 "$program" nodes --no-epmd --node d@127.0.0.2
has_error '^mesh nodes: --no-epmd: requires port$'

# Without the epmd: by the port that it knows.
port_a=$(sed -n 's/.* node registered with epmd name=a port=//p' "$dir/epmd.err")
kill -STOP "${pids%% *}"
run 0 "$program" capabilities --node a@127.0.0.1 --no-epmd --port "$port_a"
kill -CONT "${pids%% *}"
has '^hall +3 '

# An epmd that has just begun does not know all nodes yet: it is asked again.
perl -MSocket -e '
    socket(L, PF_INET, SOCK_STREAM, 0) && bind(L, sockaddr_in(0, INADDR_LOOPBACK)) && listen(L, 5) or die $!;
    alarm 100;
    $| = 1;
    my ($port) = sockaddr_in(getsockname L);
    print "$port\n";
    for my $known (0, 1) {
        accept(C, L) && sysread(C, my $question, 100) or die $!;
        syswrite(C, $known ? pack("CCnCCnnn/a*n", 119, 0, $ARGV[0], 77, 0, 6, 6, "a", 0) : "w\1");
        close C;
    }' "$port_a" >"$dir/early" &
early=$!
await test -s "$dir/early"
run 0 "$program" capabilities --node a@127.0.0.1 --epmd-port "$(cat "$dir/early")"
has '^hall +3 '
wait "$early" || fail "it was not asked again"

# One that stands still is told, and does not hold the others up.
# The others part with it after 3 s, and have 500 ms to answer: on a machine that is slower it is tried again.
without_b() {
    # shellcheck disable=SC2154 # pid_b: by eval
    kill -STOP "$pid_b"
    code=0
    "$program" "$@" --node a@127.0.0.1 --timeout-ms 500 >"$dir/out" 2>"$dir/err" || code=$?
    kill -CONT "$pid_b"
    [ "$code" = 1 ] && echo "mesh $1: b@127.0.0.1 did not respond within 500 ms" | cmp -s - "$dir/err"
}
await without_b nodes
has '^b@127\.0\.0\.1 +c +no answer +- '
has '^c@127\.0\.0\.1 +c +up '
await without_b stats --json
has '^ \{"node": "b@127\.0\.0\.1", "held": null, '

# A reply cannot reverse the line.
run 0 "$program" call hall Echo x '"a\u202Eb"'
has 'a\\xe2\\x80\\xaeb'

# A drain; what was there goes on elsewhere.
await settled
run 0 "$program" drain b@127.0.0.1
has '^b@127\.0\.0\.1 has handed over [0-9]+ shards in [0-9]+ ms$'
run 0 "$program" nodes --node a@127.0.0.1
has '^b@127\.0\.0\.1 +c +drained '
run 0 "$program" ring hall --node a@127.0.0.1
! grep -q '^b@' "$dir/out" || fail "a drained node is in the ring"
run 0 "$program" drain b@127.0.0.1 --json
has '^\{"node": "b@127\.0\.0\.1", "shards": 0, "ms": [0-9]+\}$'
run 0 "$program" call hall Echo y :still --node b@127.0.0.1
has_line ':still'
run 1 "$program" drain d@127.0.0.1
has_error '^mesh drain: cannot connect to d@127\.0\.0\.1: '
run 2 "$program" drain
has_error '^mesh drain: expected a node name$'
run 2 "$program" drain a@127.0.0.1 --node b@127.0.0.1

# A shell is a node like others, and sees what it has registered.
run 0 "$program" shell --name shell@127.0.0.1 --listen 127.0.0.1 --connect a@127.0.0.1 --wait-for 1 <<'IN'
Mesh.register_capabilities([:dice, :cards])
Mesh.nodes_for(:dice)
Mesh.nodes_for(:cards)
Mesh.register_capabilities([:cards])
Mesh.nodes_for(:dice)
Node.ping(:"a@127.0.0.1")
IN
[ "$(cat "$dir/out")" = ':ok
[:"shell@127.0.0.1"]
[:"shell@127.0.0.1"]
:ok
[]
:pong' ] || fail "not what a node sees of itself"

for pid in ${pids#* } ${pids%% *}; do # epmd last
    kill -TERM "$pid"
    wait "$pid" || fail "a node ended with $?"
done
