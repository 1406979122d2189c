#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests a node behind nginx, configured by deploy/nginx/mesh.conf. Exits with 77 if nginx is not installed.
#   cli_proxy_test.sh MESH MODULE    MODULE: a shared object with modules
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
sources="$(cd "$(dirname "$0")/../../.." && pwd)"
site="$sources/deploy/nginx/mesh.conf"
PATH="$PATH:/usr/sbin:$sources/build/tools/usr/sbin" # scripts/test/nginx.sh
command -v nginx >/dev/null || skip "there is no nginx"

ports=$(free_ports 4)
# shellcheck disable=SC2086 # a list of words
set -- $ports
node="127.0.0.1:$1" proxy="127.0.0.1:$2" starting="127.0.0.1:$3" epmd_port="$4"
(umask 077 && echo open-sesame >"$dir/token")
run 0 "$program" certificates api.example.com --folder "$dir"

# The second listener is for the WebSocket client, which has no TLS.
plain="127.0.0.1:$(free_ports 1)"
! grep -E '^ *listen' "$site" | grep -qv ' ssl;' || fail "a port has no TLS"
sed "s/127\.0\.0\.1:8080/$node/; s/# server 10\.0\.0\.2:8080/server $starting/; s|/etc/ssl/\(private/\)\?|$dir/|
    s/listen 443 ssl;/listen $proxy ssl; listen $plain;/" "$site" >"$dir/mesh.conf"
{
    echo "pid $dir/nginx.pid; daemon off; error_log stderr;"
    [ "$(id -u)" != 0 ] || echo "user root;" # the workers have the node's user
    for what in client_body proxy fastcgi uwsgi scgi; do paths="${paths:-} ${what}_temp_path $dir/$what;"; done
    echo "events {} http { access_log off; $paths include $dir/mesh.conf; }"
} >"$dir/nginx.conf"

flags=$(sed -n "s/127\.0\.0\.1:8080/$node/; s|FILE|$dir/token|; s/^#  *mesh run \(.*\) \.\.\.$/\1/p" "$site")
# shellcheck disable=SC2086 # a list of words
"$program" run $flags --module "$module" --capability hall >"$dir/node.out" 2>"$dir/node.err" &
pid=$!
await grep -q ready "$dir/node.out"
# The second node of the upstream never becomes ready, and must fail no call.
HOME="$dir" ERL_EPMD_PORT="$epmd_port" ERL_EPMD_ADDRESS=127.0.0.1 "$program" run --name slow@127.0.0.1 --cookie mesh \
    --wait-for 1 --http "$starting" --http-when-ready 2>"$dir/slow.err" &
await grep -q 'waiting for a connection' "$dir/slow.err"
nginx -p "$dir" -c "$dir/nginx.conf" 2>"$dir/nginx.err" &

ask() {
    path="$1"
    shift
    curl -sS --max-time 60 --cacert "$dir/ca.pem" --connect-to "::$proxy" "https://api.example.com$path" "$@"
}
greet() { ask /call/hall/Greeter/door -H 'Content-Type: application/json' -d '{"$tuple": [":greet", "Ada"]}' "$@"; }
await greet
run 0 greet
has HTTP_TOKEN
for _ in 1 2 3 4 5; do # over connections that are kept
    run 0 greet -H 'Authorization: Bearer open-sesame'
    has '^\[":hello","Ada",[0-9]+\]$'
done
[ "$(ask /metrics -o /dev/null -w '%{http_code}')" = 404 ] || fail "numbers are shown to everybody"

# A WebSocket answers a ping and a close frame.
perl -I"$support_dir/net" -MWebSocketClient -e '
    alarm 60;
    my ($s, $head) =
        open_websocket($ARGV[0], "&token=open-sesame", "Host: api.example.com", "Origin: https://api.example.com");
    print $head;
    print $s "\x89\x82\0\0\0\0hi\x88\x80\0\0\0\0";
    print unpack("H*", join "", <$s>), "\n"' "$plain" >"$dir/out"
has '^HTTP/1.1 101 '
has '^8a0268698800$'

# nginx reads this path as /call/x, and the node as a query of the dashboard.
run 0 ask /admin/find/d//..%2F..%2F..%2Fcall/x --path-as-is
has '<title>404 Not Found'

# A node whose token file was forgotten serves no client of the proxy, whichever host that client names.
kill "$pid"
wait "$pid"
"$program" run --http "$node" --module "$module" --capability hall >"$dir/open.out" 2>&1 &
await grep -q 'is ready' "$dir/open.out"
is_refused() { greet -H 'Host: localhost' | grep HTTP_HOST; }
await is_refused
