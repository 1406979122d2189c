#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh shell with piped input: the session in Elixir Mesh's README, error positions and exit codes.
#   cli_shell_test.sh MESH GREETER ACCOUNT SLEEPER
. "$(dirname "$0")/../../support/lib.sh"

# session EXIT-CODE: evaluates standard input.
session() {
    cat >"$dir/in"
    run "$1" "$program" shell <"$dir/in"
}

session 0 <<'IN'
# As the README of Mesh 0.1.4 has it
Mesh.register_capabilities([:game, :chat])
Mesh.register_capabilities([:counter])
{:ok, pid, response} = Mesh.call(%Mesh.Request{
module: Counter,
id: "counter_1",
payload: %{action: :increment},
capability: :counter
})
response
:ok = Mesh.cast(%Mesh.Request{
module: Counter,
id: "counter_1",
payload: %{action: :reset},
capability: :counter
})
{:ok, same, {:ok, 1}} = Mesh.call(%Mesh.Request{module: Counter, id: "counter_1", payload: %{}, capability: :counter})
{pid, pid} = {same, same}
Mesh.all_capabilities()
Mesh.nodes_for(:game)
Mesh.shard_for("player_123")
Mesh.owner_node(Mesh.shard_for("player_123"), :counter)
Node.list()
Node.ping(:"b@host")
:rpc.call(:"b@host", :erlang, :node, [])
IN
sed 's/#PID<[^>]*>/#PID<>/g' "$dir/out" >"$dir/got"
cat >"$dir/wanted" <<'OUT'
:ok
:ok
{:ok, #PID<>, {:ok, 1}}
{:ok, 1}
:ok
{:ok, #PID<>, {:ok, 1}}
{#PID<>, #PID<>}
[:counter]
[]
OUT
head -n 9 "$dir/got" | diff -u "$dir/wanted" - >&2 || fail "not what the session gives"
grep -qE '^[0-9]+$' "$dir/got" || fail "no shard"
tail -n 4 "$dir/got" >"$dir/rest"
printf '%s\n' '{:ok, :nonode@nohost}' '[]' :pang '{:badrpc, :nodedown}' | diff -u - "$dir/rest" >&2 || fail "not the answers of a lone node"

# What is wrong is told with its place, and what follows is evaluated.
session 1 <<'IN'
{:ok, x} = {:error,
  :why}
1 + 2
foo
{1, Mesh.shard_for(:id)}
Mesh.nodes()
:still
{:ok
IN
has_line ':still'
has_error '^shell:1:1: no match of right hand side value: \{:error, :why\}$'
has_error '^shell:3:3: expected "=" or the end of the line, got "\+"$'
has_error '^shell:4:1: undefined variable "foo"$'
has_error '^shell:5:20: expected an id of 1 to 4096 bytes, got :id$'
has_error '^shell:6:6: function Mesh.nodes/0 is undefined$'
has_error '^shell:8:5: expected "," or "}", got the end of the line$'

session 0 <<'IN'
%{name: "nonode@nohost"} = :rpc.call(Node.self(), :mesh_admin, :info, [])
IN
session 1 <<'IN'
:rpc.call(Node.self(), :erlang, :node, [])
IN
has_error 'this node needs a name for RPC: mesh shell --name NAME$'

session 0 <<'IN'
help
h Mesh.call
h(Mesh.cast)
h Counter
exit
nothing behind it is read
IN
has '^  Mesh.call\('
has 'waits for its reply'
has 'without waiting for a reply'
has 'Replies \{:ok, count\}'
run 2 "$program" shell --nmae a
has_error 'did you mean --name\?'
run 2 "$program" shell extra
run 2 "$program" shell --http 127.0.0.1:8080
has_error 'supported only by mesh run$'

# Lines may have a prompt before them, as they are in documents and on a terminal.
session 1 <<'IN'
iex> Mesh.register_capabilities([:game, :chat])
iex(a@host)2> {:two,
...(a@host)2>   "lines"}
"a
...> string"
mesh(3)> what
IN
has_line ':ok'
has_line '{:two, "lines"}'
has_line '"a\n...> string"'
has_error '^shell:6:10: undefined variable "what"$'

# A call that other modules crash is a value; the games count.
session 0 <<'IN'
Mesh.register_capabilities([:game, :chat])
{:error, {:rpc_failed, {:EXIT, {{:what, {GenServer, :call, [_, :what, 5000]}}, {GenServer, :call, [_, {:call, "g", :what, Game, :game, nil}, 5000]}}}}} = Mesh.call(%Mesh.Request{module: Game, id: "g", payload: :what, capability: :game})
{:error, {:undef, [{None, :start_link, ["g", 5], []}]}} = Mesh.call(%Mesh.Request{module: None, id: "g", payload: 1, init_arg: 5, capability: :game})
{:error, {:no_nodes_for_capability, :none}} = Mesh.call(%Mesh.Request{module: Game, id: "g", payload: 1, capability: :none})
{:error, :no_nodes} = Mesh.owner_node(1, :none)
{:ok, _, %{players: 1}} = Mesh.call(%Mesh.Request{module: Game, id: "g", payload: %{action: :join, player: "Ada"}, capability: :game})
{:ok, _, {:ok, text}} = Mesh.call(%Mesh.Request{module: Chat, id: "c", payload: %{action: :say, text: "hello"}, capability: :chat})
text
IN
has_line '"hello"'

# Only a shell that can be in a cluster logs warnings, such as that of a module that it lacks.
! grep -q WARN "$dir/err" || fail "an isolated shell has logged a warning"
run 0 "$program" shell --name shell@127.0.0.1 --cookie secret --no-epmd \
    --port "$(free_ports 1)" <"$dir/in"
has_error 'WARN process crashed'

# A loaded module replaces the demo module of its name, and the others remain.
perl -pe 's/Greeter/Counter/g' "$2" >"$dir/counter.so"
run 0 "$program" shell --module "$dir/counter.so" --capability c <<'IN'
Mesh.call(%Mesh.Request{module: Counter, id: "x", payload: {:greet, "Ada"}, capability: :c})
{:ok, _, %{players: 1}} = Mesh.call(%Mesh.Request{module: Game, id: "g", payload: %{action: :join, player: "Ada"}, capability: :c})
IN
has ':hello, "Ada", 1'

# A node's file with a durable module gives a shell that takes no ids, unless flags ask for that.
cp "$3" "$dir/account.so"
printf 'modules: [account.so]\ncapabilities: [bank]\nstore: bank.db\n' >"$dir/bank.yml"
echo 'Mesh.all_capabilities()' >"$dir/in"
run 0 "$program" shell --config "$dir/bank.yml" <"$dir/in"
has_error 'account\.so needs --store'
! grep -q bank "$dir/out" || fail "the shell serves a capability without its module"
[ ! -e "$dir/bank.db" ] || fail "the shell has opened the node's store"
run 0 "$program" shell --config "$dir/bank.yml" --store "$dir/own.db" <"$dir/in"
has bank
run 1 "$program" shell --config "$dir/bank.yml" --capability bank <"$dir/in"
run 1 "$program" shell --module "$dir/account.so" <"$dir/in"

# A script's call takes none of the threads for blocking work.
echo '{:ok, _, _} = Mesh.call(%Mesh.Request{module: Sleeper, id: "x", payload: {:sleep, 0}, capability: :c})' >"$dir/in"
run 0 "$program" shell --module "$4" --capability c --max-threads 1 <"$dir/in"

# The node does not take the number of a closed standard descriptor.
echo :ok | "$program" shell >"$dir/out" 2>&- || fail "exit code $? without standard error"
has_line :ok
run 0 "$program" shell <&-

# A shutdown signal stops the node like the end of input, so its snapshots are saved. The unfinished line is dropped.
increment='Mesh.call(%Mesh.Request{module: Counter, id: "x", payload: %{action: :increment}, capability: :c})'
mkfifo "$dir/pipe"
count=0
for signal in 15 2; do
    count=$((count + 1))
    : >"$dir/session"
    nohup "$program" shell --capability c --store "$dir/counter.db" <"$dir/pipe" >"$dir/session" 2>&1 &
    shell=$!
    exec 3>"$dir/pipe"
    echo "$increment" >&3
    await grep -q PID "$dir/session"
    kill -HUP "$shell"
    printf ':alive\n%s' "$increment" >&3
    await grep -q alive "$dir/session"
    kill "-$signal" "$shell"
    run $((128 + signal)) wait "$shell"
    exec 3>&-
    echo "$increment" | sed s/increment/get/ | run 0 "$program" shell --capability c --store "$dir/counter.db"
    has "\{:ok, $count\}"
done
echo "shell: passed"
