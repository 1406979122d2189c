#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh epmd as a replacement for Erlang's: real nodes register and find each other, and it stops on request.
. "$(dirname "$0")/../../support/lib.sh"

port=$(free_ports 1)
ERL_EPMD_PORT="$port"
ERL_EPMD_ADDRESS=127.0.0.1
HOME="$dir"
ERL_CRASH_DUMP="$dir/dump" # of an erl that refuses its name
export ERL_EPMD_PORT ERL_EPMD_ADDRESS ERL_CRASH_DUMP HOME

"$program" epmd --address 127.0.0.1 >"$dir/out" 2>"$dir/err" &
epmd=$!
first=$epmd
await grep -q 'INFO epmd listening port='"$port" "$dir/err"

node() {
    erl -noshell -start_epmd false -setcookie mesh -kernel inet_dist_use_interface '{127,0,0,1}' "$@"
}

# A second of the same port is told why it cannot be.
code=0
"$program" epmd --address 127.0.0.1 2>"$dir/second" || code=$?
[ "$code" = 1 ] || fail "exit code $code of a second epmd"
grep -qx "mesh epmd: cannot listen on 127.0.0.1 port $port: address already in use" "$dir/second" ||
    fail "the second said: $(cat "$dir/second")"

# One node stays; the other asks epmd for it, and connects.
: >"$dir/first"
node -name first@127.0.0.1 -eval 'io:format("ready~n"), receive after 300000 -> halt() end.' >"$dir/first" 2>&1 &
first=$!
await grep -q ready "$dir/first"
await grep -q 'INFO node registered with epmd name=first port=' "$dir/err"
node -name second@127.0.0.1 -eval '
    {ok, Names} = net_adm:names("127.0.0.1"),
    io:format("~p~n", [lists:sort([N || {N, _} <- Names])]),
    io:format("~p~n", [net_adm:ping('"'first@127.0.0.1'"')]),
    rpc:call('"'first@127.0.0.1'"', erlang, halt, []), halt().' >"$dir/out" 2>>"$dir/err" || fail "the second node"
has_line '["first","second"]'
has_line 'pong'
wait "$first" || true
await grep -q 'INFO node unregistered from epmd name=first port=' "$dir/err"
await grep -q 'INFO node unregistered from epmd name=second port=' "$dir/err"

# erl takes the names that check-config takes, and reads a cookie as its unit test says. One tries all names, in the way
# of -sname.
printf 'one two \r\n\n' >"$dir/.erlang.cookie"
chmod 400 "$dir/.erlang.cookie"
set -- game game_2 a-b a.b 'a b' 'gr!n' c@h.org 'd@h!x'
erl -noshell -start_epmd false -eval '
    logger:set_primary_config(level, none),
    [case catch net_kernel:start([list_to_atom(Name), shortnames]) of
        {ok, _} -> io:format("~s is taken~n<~s>~n", [Name, erlang:get_cookie()]), net_kernel:stop();
        _ -> io:format("~s is refused~n", [Name])
    end || Name <- init:get_plain_arguments()], halt().' -extra "$@" >"$dir/out" 2>&1 || fail "erl with all names"
has_line '<one two >'
for name; do
    printf 'sname: "%s"\n' "$name" >"$dir/name.yml"
    ours=taken
    "$program" check-config "$dir/name.yml" >/dev/null 2>"$dir/err.config" || ours=refused
    grep -qxF "$name is $ours" "$dir/out" || fail "the name '$name' is $ours by us: $(cat "$dir/err.config")"
done

# A program with OTP's library ei, and a node without a name, which is given one, ask a C node as they ask a BEAM.
"$program" run --name g@127.0.0.1 --listen 127.0.0.1 --cookie mesh >"$dir/g.out" 2>"$dir/g.err" &
first=$!
await grep -q ready "$dir/g.out"
erl_call -c mesh -name g@127.0.0.1 -a 'mesh_admin progress []' >"$dir/out" 2>>"$dir/err" || fail "erl_call"
has '^#\{.*drained => false'
node -name undefined@127.0.0.1 -eval '
    Node = '"'g@127.0.0.1'"',
    io:format("~p ~p~n", [net_kernel:connect_node(Node), node()]),
    io:format("~p~n", [maps:get(drained, erpc:call(Node, mesh_admin, progress, []))]), halt().' \
    >"$dir/out" 2>>"$dir/err" || fail "a node without a name"
has "^true '[0-9A-F]{16}@127\.0\.0\.1'\$"
has_line false
kill "$first"
wait "$first" || fail "the node that they asked"

# Nor does anybody need one where all nodes listen on one port, as in Kubernetes.
port=$(free_ports 1)
"$program" run --name c@127.0.0.2 --listen 127.0.0.2 --no-epmd --port "$port" --cookie mesh >"$dir/c.out" 2>"$dir/c.err" &
first=$!
await grep -q ready "$dir/c.out"
node -name e@127.0.0.1 -erl_epmd_port "$port" -eval 'io:format("~p~n", [net_adm:ping('"'c@127.0.0.2'"')]), halt().' \
    >"$dir/out" 2>>"$dir/err" || fail "erl without an epmd"
has_line 'pong'
kill "$first"
wait "$first" || fail "the node without an epmd"

# SIGTERM ends it in order; so does epmd -kill.
kill -TERM "$epmd"
code=0
wait "$epmd" || code=$?
[ "$code" = 0 ] || fail "exit code $code after SIGTERM"
grep -q 'INFO epmd stopping' "$dir/err" || fail "it did not say that it stops"
"$program" epmd --address 127.0.0.1 2>"$dir/again" &
epmd=$!
await grep -q 'INFO epmd listening' "$dir/again"
epmd -kill >"$dir/out" 2>&1 || fail "epmd -kill"
code=0
wait "$epmd" || code=$?
[ "$code" = 0 ] || fail "exit code $code after epmd -kill"

# Where none runs, mesh run starts one that outlives it: a BEAM that has registered there is found when the node is killed.
"$program" run --name h@127.0.0.1 --listen 127.0.0.1 --cookie mesh >"$dir/h.out" 2>"$dir/h.err" &
epmd=$!
await grep -q ready "$dir/h.out"
: >"$dir/first"
node -name first@127.0.0.1 -eval 'io:format("ready~n"), receive after 300000 -> halt() end.' >"$dir/first" 2>&1 &
first=$!
await grep -q ready "$dir/first"
kill -KILL "$epmd"
wait "$epmd" || true
node -name second@127.0.0.1 -eval '
    io:format("~p~n", [net_adm:ping('"'first@127.0.0.1'"')]),
    rpc:call('"'first@127.0.0.1'"', erlang, halt, []), halt().' \
    >"$dir/out" 2>>"$dir/err" || fail "the node that looks for the first"
has_line pong
wait "$first" || true

# It ends when nobody needs it.
nobody() {
    ! epmd -names
}
await nobody
