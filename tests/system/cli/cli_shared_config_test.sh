#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that commands accept a node's file without that node's flags, variables and secret files.
#   cli_shared_config_test.sh MESH GREETER
. "$(dirname "$0")/../../support/lib.sh"

read -r ERL_EPMD_PORT port http public <<END
$(free_ports 4 | xargs)
END
ERL_EPMD_ADDRESS=127.0.0.1
export ERL_EPMD_PORT ERL_EPMD_ADDRESS
cp "$2" "$dir/greeter.so"
cd "$dir" || exit
umask 077
echo 0123456789abcdef0123456789abcdef >tokens

cat >shell.yml <<'YAML'
name: a@${NODE_HOST}
cookie: secret
store: ${NODE_DATA}/a.db
http-token-file: tokens
public-modules: ["hall:Greeter=anonymous"]
jwt-key-file: keys
YAML
cat shell.yml - >nodes.yml <<'YAML'
port: ${NODE_PORT}
workers: ${NODE_WORKERS:-}
modules: ["${NODE_DATA}/greeter.so"]
capabilities:
  - name: ${NODE_ROLE}
    weight: ${NODE_WORKERS}
epmd: true
YAML
run 0 "$program" token ada --config nodes.yml --create-key
NODE_HOST=127.0.0.1 NODE_DATA=$dir NODE_PORT=$port NODE_WORKERS=1 NODE_ROLE=hall "$program" run --config nodes.yml \
    --epmd=false --http "127.0.0.1:$http" --public "127.0.0.1:$public" >a.out 2>a.err &
await grep -q 'is ready' a.out
rm tokens keys

for command in nodes capabilities describe; do
    run 0 "$program" $command --config nodes.yml --node a@127.0.0.1 --timeout-ms 60000
    has hall
done
run 0 env NODE_HOST=127.0.0.1 MESH_HTTP=127.0.0.1:"$http" "$program" nodes --config nodes.yml --timeout-ms 60000
run 0 "$program" shell --config shell.yml --name shell@127.0.0.1 </dev/null

# What a command uses must still be complete, and no command accepts what no node would.
run 2 "$program" nodes --config nodes.yml
has_error '^nodes.yml:1: name: ..NODE_HOST. is not set in the environment$'
run 2 "$program" nodes --config nodes.yml --node a@127.0.0.1 --no-epmd
has_error '^nodes.yml:7: port: ..NODE_PORT. is not set in the environment$'
run 2 "$program" check-config nodes.yml
echo 'max-mailbox: many' >>nodes.yml
run 2 "$program" nodes --config nodes.yml --node a@127.0.0.1
has_error 'max-mailbox: expected a number'
