#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh set the variables
# Tests the default sslmode. The server runs in a network namespace of the test's own, and the other machine in a second.
#   cli_postgres_tls_test.sh MESH
PATH="$PATH:/usr/sbin"
if [ "${2-}" != inside ] && [ "$(id -u)" = 0 ] && unshare --net ip link add near type veth peer name far; then
    exec unshare --net "$0" "$1" inside
fi
. "$(dirname "$0")/../../../support/lib.sh"
. "$(dirname "$0")/../../../support/postgres.sh"
[ "${2-}" = inside ] || skip "cannot create a network namespace"
export HOME="$dir" PGUSER=mesh PGDATABASE=postgres MESH_WORKERS=1
cd "$dir" || exit
server=10.78.0.1
url="postgresql://mesh:hunter2@$server/postgres"

unshare --net sleep infinity &
holder=$!
await sh -c "[ \$(readlink /proc/$holder/ns/net) != $(readlink /proc/$$/ns/net | sed 's/.*/"&"/') ]"
afar() { nsenter --net="/proc/$holder/ns/net" "$@"; }
ip link add near type veth peer name far netns "$holder"
printf 'link set lo up\nlink set near up\naddr add %s/24 dev near\n' $server | ip -batch -
printf 'link set lo up\nlink set far up\naddr add 10.78.0.2/24 dev far\n' | afar ip -batch -

# configure SETTING…: restarts the server on all addresses.
configure() {
    printf '%s\n' "$@" >>"$postgres_base/data/postgresql.conf"
    as_postgres "$postgres_bin/pg_ctl" -D "$postgres_base/data" -l "$postgres_base/log" -s -w -m fast \
        -o "-k $postgres_base -c listen_addresses=*" restart || fail "no server: $(cat "$postgres_base/log")"
}
# connects ADDRESS [VARIABLE=VALUE…]
connects() {
    address="$1"
    shift
    run 0 afar env "$@" "$program" export --store "$address"
}
# is_refused REASON ADDRESS [VARIABLE=VALUE…]: for a command, and for a node that would wait for its store.
is_refused() {
    reason="$1" address="$2"
    shift 2
    for command in export 'run --wait-for-store'; do
        # shellcheck disable=SC2086 # a command with its flag
        run 1 afar env "$@" timeout 60 "$program" $command --store "$address"
        has_error "$reason"
        ! grep -qE 'waiting|hunter2' err || fail "more than the reason"
    done
}

start_postgres
echo 'host all all all trust' >>"$postgres_base/data/pg_hba.conf"
configure 'fsync=off'
run_node first --no-epmd --port 4370 --cookie a-cookie-of-this-test --store "$postgres_url"
kill "$node"
wait "$node"

# A server without TLS serves its own machine, and others only with an explicit mode.
for host in 127.0.0.1 127.0.0.2 localhost $server; do
    run 0 "$program" export --store "host=$host"
done
remedy='write sslmode=disable'
printf '[other]\nsslmode=prefer\n[bare]\nhost=%s\n[weak]\nhost=%s\n  sslmode=prefer\n' $server $server >.pg_service.conf
mkdir system
printf '[bare]\nsslmode=prefer\n[shared]\nhost=%s\nsslmode=prefer\n' $server >system/pg_service.conf
is_refused "$remedy" "$url"
is_refused "$remedy" "host=localhost hostaddr=$server password=hunter2"
is_refused "$remedy" "host=127.0.0.1,$dir,$server"
is_refused "$remedy" dbname=postgres PGHOST=$server
is_refused "$remedy" service=bare PGSYSCONFDIR=system
is_refused "$remedy" "$url?ssl=true" PGSSLMODE=disable
connects "$url?sslmode=disable"
connects "host=$server sslmode=prefer"
connects "$url" PGSSLMODE=prefer
connects service=weak
connects dbname=postgres PGSERVICE=shared PGSYSCONFDIR=system
connects "host=$server,$postgres_base"

# With TLS, a root certificate makes the client verify the server's name.
run 0 "$program" certificates $server
run 0 "$program" certificates --folder system $server
install -o postgres -m 600 $server.pem $server.key "$postgres_base/data"
sed -i 's/^host /hostssl /' "$postgres_base/data/pg_hba.conf"
configure ssl=on "ssl_cert_file='$server.pem'" "ssl_key_file='$server.key'"
misnamed="host=db.test hostaddr=$server"
connects "$url"
connects "$misnamed"
connects "$url?sslrootcert=ca.pem"
connects "hostaddr=$server sslrootcert=ca.pem"
connects "$misnamed sslrootcert=ca.pem sslmode=verify-ca"
is_refused 'write sslmode=verify-ca' "$misnamed sslrootcert=ca.pem"
is_refused 'write sslmode=verify-ca' "$misnamed" PGSSLROOTCERT=ca.pem
is_refused 'set sslrootcert' "$url?sslrootcert=system/ca.pem"
is_refused 'none.pem" does not exist' "$url?sslrootcert=none.pem"
install -D ca.pem .postgresql/root.crt
connects "$url"
is_refused 'write sslmode=verify-ca' "$misnamed"
