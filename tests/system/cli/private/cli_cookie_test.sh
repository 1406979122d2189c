#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests which commands create a missing ~/.erlang.cookie, and when they refuse to.
#   cli_cookie_test.sh MESH
. "$(dirname "$0")/../../../support/lib.sh"
unset XDG_CONFIG_HOME
export HOME="$dir/home"
cookie="$HOME/.erlang.cookie"
mkdir "$HOME"
cd "$dir" || exit
start_epmd

has_written_nothing() {
    [ ! -e "$cookie" ] || fail "there is a cookie"
}

# A client, a check and a node without a name write nothing. Nor is a file created that a setting names.
echo 'sname: a@localhost' >a.yml
run 2 "$program" nodes
run 0 "$program" check-config a.yml --strict
has "^cookie +\(created at the start\) +$cookie\$"
run 0 "$program" shell </dev/null
run 2 "$program" run --config a.yml --cookie-file "$cookie"
has_written_nothing

# Nodes that would each make their own cookie, and then look for each other, are refused.
for discovery in --gossip --erlang-hosts "--dns-poll-query game.invalid --dns-poll-node-basename a" \
    "--kubernetes-dns-service game.invalid --kubernetes-dns-application-name a"; do
    for node in "--name a@a.invalid" "--name a@a.invalid --listen 127.0.0.1" "--sname a@localhost --listen 0.0.0.0"; do
        # shellcheck disable=SC2086 # lists of words
        run 2 "$program" check-config a.yml $node $discovery
        has_error "without --cookie or --cookie-file: $cookie is missing, .* copy the file .*/.erlang.cookie\)\$"
    done
done
run 0 "$program" check-config a.yml --gossip

for command in "run --config" check-config; do
    # shellcheck disable=SC2086 # a list of words
    run 2 env HOME="$dir/absent" "$program" $command a.yml
    has_error "without --cookie or --cookie-file: cannot create $dir/absent/.erlang.cookie: No such file or directory"
done

# A cookie in the configuration folder is not hidden by a new one.
mkdir -p config/erlang
(umask 077 && echo secret >config/erlang/.erlang.cookie)
run 0 env XDG_CONFIG_HOME="$dir/config" "$program" shell --sname a@localhost </dev/null
has_written_nothing

# Nodes that start at once get the same cookie, whatever the umask, and commands find it.
for name in a b c d; do
    (umask 0 && exec "$program" run --sname $name@localhost --connect a@localhost --wait-for 3 --workers 1) \
        >$name.log 2>&1 &
done
for name in a b c d; do await grep -q 'is ready' $name.log; done
run 0 "$program" nodes
has '^d@localhost '
[ "$(cat ./?.log | grep -c "^mesh run: created $cookie; ")" = 1 ] || fail "not one node has created the cookie"
[ "$(ls -A "$HOME") $(stat -c %a "$cookie")" = ".erlang.cookie 400" ] || fail "the home has $(ls -lA "$HOME")"
grep -qxE '[0-9a-f]{64}' "$cookie" || fail "the cookie is $(cat "$cookie")"

# Another home gets another cookie.
run 0 env HOME="$dir/config" "$program" shell --sname e@localhost </dev/null
! cmp -s "$cookie" config/.erlang.cookie || fail "two homes have the same cookie"
