#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that no secret stays in the command line of a command or of its children, and that the command still has it.
#   cli_command_line_test.sh MESH MODULE
. "$(dirname "$0")/../../../support/lib.sh"
module="$2"
export HOME="$dir" MESH_WORKERS=1
cd "$dir" || exit
# shellcheck disable=SC2046 # three ports
set -- $(free_ports 3)
port="$1" http="127.0.0.1:$2" unused="127.0.0.1:$3"
reach="--no-epmd --port $port"

# Saves the command lines of the test's descendants, one on each line, and asserts that they have no secret.
has_no_secret() {
    for pid in $(descendants); do
        { tr '\0' ' ' <"/proc/$pid/cmdline" && echo; } 2>/dev/null || true
    done >out
    ! grep -q hunter2 out || fail "a secret is visible"
}

# shellcheck disable=SC2086 # several flags
run_node a $reach --cookie hunter2-cookie -old-cookie=hunter2-old --store "$dir/a.db" \
    --otlp "http://$unused/hunter2" -otlp-header x-key:hunter2 --otlp-header=y-key:hunter2 \
    --service "pay,url=http://$unused/,headers.x-plan=hunter2" --public "$http" \
    --public-hook '/hunter2/{id}=c:Greeter:{id}'
has_no_secret
has "run --name a@127.0.0.1 $reach --cookie x+ -old-cookie=x+ --store $dir/a.db --otlp http://$unused/x+ "
# shellcheck disable=SC2086
run 0 "$program" nodes --node a@127.0.0.1 $reach --cookie=hunter2-old
end_descendants

# hides WORD…: for a command that waits for its configuration. The last word is a secret.
hides() {
    "$program" "$@" >/dev/null 2>err &
    await grep -qzx xxxxxxx "/proc/$!/cmdline"
    has_no_secret
    end_descendants
}
mkfifo config
for store in "postgresql://me:hunter2@$unused/db" "postgres://$unused?password=hunter2" "host=$dir password = hunter2"; do
    hides check-config config --store "$store" --jwt-key-url="https://$unused/keys?key=hunter2" \
        --gossip-secret=hunter2 --gossip-old-secret hunter2
done
hides call c Greeter a "\"http://me:hunter2@$unused\"" --config config --old-cookie -hunter2 -cookie hunter2

# The node of `mesh dev` gets the flags of its parent.
"$program" dev --build true --module "$module" --http "$http" --cookie hunter2-dev >dev.out 2>err &
await grep -q dashboard dev.out
has_no_secret
has '^mesh run --cookie x+ |^mesh run .* --cookie x+ '
end_descendants

# As PID 1, the program runs the command in a child.
if unshare --map-root-user --pid --fork true 2>/dev/null; then
    echo hunter2-init >cookie
    # shellcheck disable=SC2016 # the inner shell reads the file, so that unshare's own command line has no secret
    unshare --map-root-user --pid --kill-child sh -c 'exec "$0" run --cookie "$(cat cookie)"' "$program" >init.out 2>err &
    await grep -q 'is ready' init.out
    has_no_secret
    [ "$(grep -cE ' run --cookie x+ $' out)" = 2 ] || fail "not two processes"
fi
