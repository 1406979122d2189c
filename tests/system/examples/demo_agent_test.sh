#!/bin/sh
# shellcheck disable=SC1091,SC2034,SC2154 # variables shared with live_demo.sh
# Runs the agent's demo on its stand-in, and kills its node once. tests/system/gateway/clients/ has the tests with a browser.
#   demo_agent_test.sh MESH MODULE
. "$(dirname "$0")/live_demo.sh"
unset AGENT_URL AGENT_MODEL AGENT_KEY_FILE
topic=agent:Agent:main

run 2 "$(dirname "$0")/../../../examples/agent/demo.py" --module "$2" --data "$dir/data" \
    --url "$site" --model tiny --key-file sk-in-place-of-a-path
has_error 'expected the path of a file'
! grep -q sk-in-place "$dir/err" || fail "the error quotes the key"

start_demo agent "$2" --word-ms 3
await has_started 1
grep -qxF "The agent is at $site/" "$dir/demo" || fail "no address: $(cat "$dir/demo")"
grep -q 'The model is a stand-in' "$dir/demo" || fail "no word of the stand-in: $(cat "$dir/demo")"
run 0 curl -fsS --max-time 60 "$site/" "$site/agent.js" "$site/agent.css" "$site/common.js" "$site/chat.css"
has '<title>Mesh agent</title>'
token=$(curl -fsS --max-time 60 -X POST "$site/login?name=ada" | jq -r 'select(.isStandIn).token')
run 0 converse phx_join '{}' ask '{"id":"1","text":"Why?"}'

kill -9 "$(node_pid)"
await has_started 2
has_finished() { converse phx_join '{}' >"$dir/out" && grep -q '"ending":"stop".*"current"' "$dir/out"; }
await has_finished
has '"history":\[\{"id":"1","question":"Why\?","answer":"This is a canned answer[^"]*Why\?[^"]*last word\.","ending":"stop"\}\]'
[ "$(grep -o 'canned answer' "$dir/out" | wc -l)" = 1 ] || fail "the answer has begun twice"
end_demo
