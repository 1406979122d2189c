#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests `mesh token` and the settings of the public port, and a node behind deploy/nginx/public.conf if nginx is installed.
#   cli_public_test.sh MESH MODULE    MODULE: a shared object with the module Greeter, which crashes on a request
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
sources="$(cd "$(dirname "$0")/../../.." && pwd)"
PATH="$PATH:/usr/sbin:$sources/build/tools/usr/sbin" # scripts/test/nginx.sh
ports=$(free_ports 2)
node="127.0.0.1:${ports% *}" proxy="127.0.0.1:${ports#* }"
cd "$dir" || exit

cat >mesh.yaml <<END
public: $node
public-modules: [hall:Greeter]
public-origins: [https://example.com]
jwt-key-file: jwt.key
jwt-audience: hall
jwt-scopes: [knock, enter]
END

# ---- mesh token ----
run 2 "$program" token ada --config mesh.yaml
has_error 'jwt.key: No such file'
run 2 "$program" token ada --jwt-key-file jwt.key --topic door
has_error 'expected CAPABILITY:MODULE:ID'
run 0 "$program" token ada --config mesh.yaml --create-key --topic hall:Greeter:door --claim level=3 --claim name=Ada
ada=$(cat out)
cut -d. -f2 out | tr _- /+ | { base64 -d 2>/dev/null || true; } >claims
grep -q '^{"sub":"ada","level":3,"name":"Ada","aud":"hall","scope":"knock enter","iat":.*"topics":\["hall:Greeter:door"\]}$' claims ||
    fail "$(cat claims)"
run 0 "$program" token ada --config mesh.yaml --create-key --topic '*' --claim exp=1
expired=$(cat out)
run 0 env MESH_JWT_SCOPES=knock "$program" token ada --config mesh.yaml --topic '*'
narrow=$(cat out)
# groups COUNT: a claim with that many ids, as Entra lists them.
groups() { echo "groups=[$(seq -s , -f '"00000000-0000-0000-0000-%012g"' "$1")]"; }
run 0 "$program" token ada --config mesh.yaml --topic '*' --claim "$(groups 310)"
large=$(cat out)
[ ${#large} -gt 16200 ] || fail "the token is not near the limit"
run 1 "$program" token ada --config mesh.yaml --claim "$(groups 320)"
has_error 'at most 16384 bytes'

# ---- Settings ----
run 0 "$program" check-config mesh.yaml --strict
has '^public-modules +hall:Greeter +mesh.yaml:2'
run 2 "$program" check-config mesh.yaml --public-origin https://example.com/
has_error 'without a path'
run 2 "$program" run --public "$node"
has_error 'requires public-module'
run 2 "$program" run --public "$node" --public-module hall:Greeter
has_error 'hall:Greeter: requires jwt-key-file, or =anonymous'
run 2 "$program" run --public-module hall:Greeter
has_error 'requires public$'
cp jwt.key shared.key
chmod 644 shared.key
run 2 "$program" check-config mesh.yaml --jwt-key-file shared.key
has_error 'only by its owner'

# ---- A node ----
"$program" run --config mesh.yaml --module "$module" --capability hall --log-level debug >node.out 2>node.err &
pid=$!
await grep -q ready node.out
run 1 "$program" run --config mesh.yaml
has_error "^mesh run: $node: cannot listen"

front=$node
if command -v nginx >/dev/null; then
    site="$sources/deploy/nginx/public.conf" secure="127.0.0.1:$(free_ports 1)"
    ! grep -E '^ *listen' "$site" | grep -qv ' ssl;' || fail "a port has no TLS"
    run 0 "$program" certificates live.example.com
    # The second listener is for the clients in Perl, which have no TLS.
    sed "s/127\.0\.0\.1:4000/$node/; s|/etc/ssl/\(private/\)\?|$dir/|
        s/listen 443 ssl;/listen $secure ssl; listen $proxy;/" "$site" >public.conf
    for what in client_body proxy fastcgi uwsgi scgi; do paths="${paths:-} ${what}_temp_path $dir/$what;"; done
    echo "pid $dir/nginx.pid; daemon off; error_log stderr; events {}
        http { access_log $dir/access.log; $paths include $dir/public.conf; }" >nginx.conf
    nginx -p "$dir" -c "$dir/nginx.conf" 2>nginx.err &
    await curl -fs --cacert ca.pem --connect-to "::$secure" https://live.example.com/health
    front=$proxy
else
    echo "skipped: the proxy, since there is no nginx"
fi
await curl -fs "http://$front/health"

post() {
    run 0 curl -sS --max-time 60 -H 'Origin: https://example.com' -H "Authorization: Bearer $2" \
        -H 'Content-Type: application/json' -d 1 "http://$front/request/hall/Greeter/$1/knock"
}
post door "$ada"
has '^\{"error":"MESH_ECRASHED","message":"[^"]*"\}$'
post window "$ada"
has HTTP_TOPIC
post door "$expired"
has 'has expired'
post door "$narrow"
has jwt-scopes
post door "$large"
has MESH_ECRASHED
post door "$large$ada"
has 'at most 16384 bytes'

# open_socket QUERY HEADER: opens a WebSocket, and sends a close frame.
open_socket() {
    perl -I"$support_dir/net" -MWebSocketClient -e '
        alarm 60;
        my ($address, $query, $header) = @ARGV;
        my ($s, $head) =
            open_websocket($address, $query, "Host: live.example.com", $header, "Origin: https://example.com");
        print $head;
        if ($head =~ /^Content-Length: (\d+)/m && read $s, $_, $1) { print; exit }
        print $s "\x88\x80\0\0\0\0";
        print unpack("H*", join "", <$s>), "\n"' "$front" "$1" "$2" >out
}
# open_each_way TOKEN PATTERN
open_each_way() {
    open_socket "&token=$1" 'Accept: */*'
    has "$2"
    open_socket '' "Authorization: Bearer $1"
    has "$2"
    open_socket '' "Sec-WebSocket-Protocol: phoenix, base64url.bearer.phx.$(printf %s "$1" | base64 -w 0 | tr -d =)"
    has "$2"
}
open_each_way "$large$ada" 'at most 16384 bytes'
open_each_way "$large" '^HTTP/1.1 101 '
open_each_way "$ada" '^HTTP/1.1 101 '
has '^8800$'

# The proxy admits 200 open requests from one address.
if [ "$front" != "$node" ]; then
    perl -MIO::Socket::INET -e '
        alarm 60;
        my @open = map {
            my $s = IO::Socket::INET->new($ARGV[0]) or die $!;
            print $s "POST / HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n";
            print scalar <$s>;
            $s;
        } 0 .. 200' "$front" >out
    has '^HTTP/1.1 100 '
    has '^HTTP/1.1 429 '
fi

kill "$pid"
wait "$pid" || fail "the node has not stopped cleanly: $(cat node.err)"
curl -s -o /dev/null "http://$front/socket/websocket?token=$ada" || true
! grep -sF -e "${ada##*.}" -e "${expired##*.}" -e "$(cat jwt.key)" node.out node.err nginx.err access.log ||
    fail "a token or the key is logged"
