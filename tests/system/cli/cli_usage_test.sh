#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the command line of the mesh program: help, usage errors, suggestions, and check-config end to end.
. "$(dirname "$0")/../../support/lib.sh"

# Nothing on standard output but what was asked for.
refused() {
    run 2 "$@"
    [ ! -s "$dir/out" ] || fail "output of a refused command: $*"
}
said() {
    echo "$1" | cmp -s - "$dir/err" || fail "standard error is not '$1'"
}

run 0 "$program" --help
has '^usage: mesh COMMAND'
has '^  check-config '
has '^  epmd '
run 0 "$program" help
has '^usage: mesh COMMAND'
run 0 "$program" help epmd
has '^usage: mesh epmd '
refused "$program" help empd
has_error '^mesh: unknown command "empd"; did you mean epmd\?$'
run 0 "$program" --version
has '^mesh [0-9]+\.[0-9]+\.[0-9]+$'
for command in nodes capabilities describe ring call cast show ids activate forget letters tables stats ps drain reload epmd check check-config new dev backup rescue export import reclaim certificates token shell; do
    run 0 "$program" "$command" --help
    has "^usage: mesh $command "
    [ ! -s "$dir/err" ] || fail "help on standard error"
done
run 0 "$program" check-config --help
has '^  --gossip-secret TEXT  '

refused "$program"
has_error '^usage: mesh COMMAND'
refused "$program" empd
has_error '^mesh: unknown command "empd"; did you mean epmd\?$'
refused "$program" frobnicate
has_error '^mesh: unknown command "frobnicate"$'
refused "$program" epmd --prot 1
has_error '^mesh epmd: unknown flag "--prot"; did you mean --port\?$'
refused "$program" epmd --port 70000
has_error '^mesh epmd: --port: expected a number from 1 to 65535, got "70000"$'
refused "$program" epmd --port
has_error '^mesh epmd: --port: expected a value$'
refused "$program" epmd extra
has_error '^mesh epmd: expected flags, got "extra"$'
refused "$program" epmd --address localhost
has_error '^mesh epmd: --address: expected an IPv4 or IPv6 address, got "localhost"$'
ERL_EPMD_PORT=x refused "$program" epmd
has_error '^mesh epmd: ERL_EPMD_PORT: expected a number from 1 to 65535, got "x"$'
refused "$program" check-config
has_error '^mesh check-config: expected a file$'
refused "$program" check-config --gosip a.yml
has_error 'did you mean --gossip\?$'
refused "$program" check-config a.yml b.yml
has_error 'expected only one file$'

# What a file gives, with what flags say in place of it.
cd "$dir" || exit
cat >mesh.yml <<'YAML'
name: game@127.0.0.1
cookie: mesh
capabilities:
  - game
  - {name: chat, weight: 2}
gossip:
  secret: s3cret
YAML
run 0 "$program" check-config mesh.yml --port 9100 --name 'chat@127.0.0.1'
has '^SETTING +VALUE +FROM$'
has '^node +chat@127\.0\.0\.1 +name$'
has '^port +9100 +--port$'
has '^capabilities +game chat,weight=2 +mesh\.yml:3$'
has '^gossip +true +mesh\.yml:6$'
has '^gossip\.port +45892 +default$'
! grep -qE 's3cret|cookie +mesh|'"$(printf '\033')" out || fail "secrets or escape sequences"
run 0 "$program" check-config mesh.yml --json
has '^\[\{"setting": "node", "value": "game@127\.0\.0\.1", "from": "name"\},$'
has '^ \{"setting": "crash-reports", "value": true, "from": "default"\}\]$'

printf 'sname: a\ncookie: mesh\nstore: postgresql://me:s3cret@db/bank?password=s3cret&connect_timeout=2\n' >store.yml
run 0 "$program" check-config store.yml
has '^store +postgresql://me:\(not shown\)@db/bank\?password=\(not shown\)&connect_timeout=2 +store\.yml:3$'
printf 'store: host=db password=s3cret dbname=bank\n' >store.yml
run 0 "$program" check-config store.yml --cookie mesh
has '^store +host=db password=\(not shown\) dbname=bank +store\.yml:1$'
refused "$program" check-config store.yml --cookie mesh --store postgresql:bank

# The environment stands between flags and the file, which may name its variables.
printf 'cookie: ${SECRET}\nport: 1\nworkers: 3\nmodules: [here.so]\n' >"sub.yml"
mkdir -p sub && mv sub.yml sub/ && touch sub/here.so
run 0 env SECRET=x MESH_PORT=9200 MESH_WORKERS=4 "$program" check-config sub/sub.yml --workers 5
has '^port +9200 +MESH_PORT$'
has '^workers +5 +--workers$'
has '^modules +sub/here\.so +sub/sub\.yml:4$'
refused "$program" check-config sub/sub.yml
said 'sub/sub.yml:1: cookie: ${SECRET} is not set in the environment'

# An atom of Elixir is no name here.
printf 'capabilities:\n  - :game\n  - hall\n' >atom.yml
run 0 "$program" check-config atom.yml
said "mesh check-config: the colon in :game is part of the capability name; for Elixir's :game, write game"

# Within brackets, a comma separates an option from its capability.
echo 'capabilities: [game,shards=64]' >option.yml
refused "$program" check-config option.yml
has_error '^option.yml:1: capabilities: expected a name, got the option "shards=64"'
echo 'capabilities: [game,shard=64]' >option.yml
run 0 "$program" check-config option.yml
has_error '^mesh check-config: "shard=64" is a capability name, not an option'

# Faults: the line, what was expected, nothing else, exit code 2.
printf 'port: 1\nname: [a]\n' >bad.yml
refused "$program" check-config bad.yml
said 'bad.yml:2: name: expected NAME or NAME@HOST, with letters, digits, _ and - in NAME, got a list'
printf 'port: 1\nport: 2\n' >bad.yml
refused "$program" check-config bad.yml
said 'bad.yml:2: port: given twice (first on line 1)'
printf '\nsname: game@box.org\n' >bad.yml
refused "$program" check-config bad.yml
said 'bad.yml:2: sname: expected a host without dots, got "box.org" (use name instead of sname)'
printf 'epmd: true\n' >bad.yml
refused "$program" check-config bad.yml
said 'bad.yml:1: epmd: requires hosts, a list of node names'
printf 'store: mysql://me@db/bank\n' >bad.yml
refused "$program" check-config bad.yml --cookie mesh
said 'mesh check-config: store: expected a file path or a postgresql:// URL'
printf 'store: postgresql://me:s3@cret@db/bank\n' >bad.yml
refused "$program" check-config bad.yml --cookie mesh
said 'mesh check-config: store: an @ in the password must be written as %40'
refused "$program" check-config missing.yml
said 'missing.yml: No such file or directory'

# The cookie, of $HOME or of a file, only where it is its owner's alone.
HOME="$dir"
export HOME
printf 'sname: game\n' >named.yml
printf 'mesh\n' >.erlang.cookie
chmod 644 .erlang.cookie
refused "$program" check-config named.yml
has_error "has mode 0644; run chmod 400 $dir/\.erlang\.cookie\$"
chmod 400 .erlang.cookie
run 0 "$program" check-config named.yml
has "^cookie +\(not shown\) +$dir/\.erlang\.cookie\$"
printf 'cookie-file: other\nsname: game\n' >named.yml
printf 'a\nb\n' >other
chmod 600 other
refused "$program" check-config named.yml
said 'named.yml:1: cookie-file: other:1: expected one line of printable ASCII as the cookie, got an invalid character at byte 3'

# Output that cannot be written is an error.
if [ -w /dev/full ]; then
    code=0
    "$program" check-config mesh.yml >/dev/full 2>err || code=$?
    [ "$code" = 1 ] || fail "exit code $code for a full device"
    has_error '^mesh check-config: standard output: '
fi
