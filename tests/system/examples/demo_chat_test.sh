#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # variables shared with live_demo.sh
# Runs the chat demo as its page uses it, and kills its node once. tests/system/gateway/clients/ has the tests with a browser.
#   demo_chat_test.sh MESH MODULE
. "$(dirname "$0")/live_demo.sh"
topic=chat:Room:den

start_demo chat "$2"
await has_started 1
grep -qxF "The chat is at $site/" "$dir/demo" || fail "no address: $(cat "$dir/demo")"
run 0 curl -fsS --max-time 60 "$site/" "$site/chat.js" "$site/common.js" "$site/outbox.js" \
    "$site/phoenix.js" "$site/chat.css"
has '<title>Mesh chat</title>'
token=$(curl -fsS --max-time 60 -X POST "$site/login?name=ada" | jq -r .token)
run 0 converse phx_join '{}' say '{"id":"1","text":"hello"}'
has '"status":"ok".*"owner":"ada"'

kill -9 "$(node_pid)"
await has_started 2
run 0 converse phx_join '{}'
has '"from":"ada".*"text":"hello"'

end_demo
