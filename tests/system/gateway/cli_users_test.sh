#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that the private port without a token file serves only the node's user and root. It needs root.
#   cli_users_test.sh MESH MODULE    MODULE: a shared object with the module Greeter
. "$(dirname "$0")/../../support/lib.sh"
module="$2"
other="setpriv --reuid=61002 --regid=61002 --clear-groups"
$other true 2>/dev/null || skip "the test cannot act as another user"
cd "$dir" || exit
mkdir page
echo draft >page/index.html
(umask 077 && echo open-sesame >token)

# serve COMMAND…: runs a node at a new $address until it is ready.
serve() {
    address="127.0.0.1:$(free_ports 1)"
    "$@" --http "$address" --module "$module" --capability hall >"$address.log" 2>&1 &
    await grep -q 'is ready' "$address.log"
}

# ask CLIENT STATUS PATH [FLAG…]: CLIENT is the command that runs curl.
ask() {
    client="$1" status="$2" path="$3"
    shift 3
    # shellcheck disable=SC2086 # a list of words
    run 0 $client curl -qsS --max-time 60 -w '\nstatus %{http_code}\n' "http://$address$path" "$@"
    has_line "status $status"
}
greet() {
    ask "$1" "$2" "$3" -H 'Content-Type: application/json' -d '{"$tuple": [":greet", "Ada"]}' ${4:+-H "$4"}
}

serve "$program" run --http-page page --http-hooks --public-hook /hooks/door=hall:Greeter:hook
for path in /call/hall/Greeter/door /cast/hall/Greeter/door /admin/forget/hall/Greeter/door /hooks/door; do
    greet "$other" 403 "$path" 'Authorization: Bearer open-sesame'
    has '"HTTP_USER".*--http-token-file'
done
for path in /admin/show/hall/Greeter/door /find/hall/Greeter/tag /stats /openapi.json /app/ /socket/websocket; do
    ask "$other" 403 "$path"
    has HTTP_USER
done
for path in /health /live /metrics /; do ask "$other" 200 "$path"; done
await grep -q 'client refused.*HTTP_USER.*--http-token-file' "$address.log"
greet env 200 /call/hall/Greeter/door
has '^\[":hello","Ada",1\]$'
ask env 200 /app/ --interface lo
has_line draft

serve "$program" run --http-token-file token
greet "$other" 200 /call/hall/Greeter/door 'Authorization: Bearer open-sesame'
greet env 401 /call/hall/Greeter/door

# In this namespace, the node's user has the id that stands for all unmapped users.
if unshare --map-user=65534 true 2>/dev/null; then
    serve unshare --map-user=65534 "$program" run
    greet "$other" 403 /call/hall/Greeter/door
    has 'user namespace.*--http-token-file'
    serve unshare --map-root-user "$program" run
    greet "$other" 403 /call/hall/Greeter/door
    greet env 200 /call/hall/Greeter/door
fi
