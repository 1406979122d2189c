#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests Elixir processes as live clients over TLS, under access rules. Exits with 77 if Elixir is not installed.
#   cli_elixir_rights_test.sh MESH PLAZA    PLAZA: plaza.c
. "$(dirname "$0")/../../support/lib.sh"
command -v elixir >/dev/null || skip "there is no elixir"

export MESH_COOKIE=secret
start_epmd

# Each node's certificate has its name. The first folder gets the authority.
for name in host relay web; do
    mkdir "$dir/$name"
    [ "$name" = host ] || cp "$dir/host/ca.pem" "$dir/host/ca.key" "$dir/$name"
    run 0 "$program" certificates "127.0.0.1,$name" --folder "$dir/$name"
done

# With TLS 1.2, a BEAM renegotiates after so many records, by default 2^28, which would end its links.
sed -i 's/{verify, verify_peer}/&, {renegotiate_at, 8}/' "$dir/web/127.0.0.1.conf"

# start NAME FLAG…
start() {
    name="$1"
    shift
    "$program" run --name "$name@127.0.0.1" --tls-ca "$dir/host/ca.pem" --tls-cert "$dir/$name/127.0.0.1.pem" \
        --tls-key "$dir/$name/127.0.0.1.key" --may-call open=web --may-call open=relay --may-call closed=relay \
        --may-call direct=web "$@" >"$dir/$name.out" 2>"$dir/$name.err" &
    await grep -q 'is ready' "$dir/$name.out"
}
start host --module "$2" --capability open --capability closed --capability direct
start relay --connect host@127.0.0.1 --wait-for 1

run 0 elixir --hidden --name web@127.0.0.1 --cookie secret \
    --erl '-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}' \
    --erl "-proto_dist inet_tls -ssl_dist_optfile $dir/web/127.0.0.1.conf" "$(dirname "$0")/elixir/rights.exs"
has_line passed
