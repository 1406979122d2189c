#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh and postgres.sh, which set program, dir and postgres_url
# Tests `mesh letters`, and `show`, `ids` and `forget` without the module: against nodes, and with --store. There are two
# nodes, which share a PostgreSQL database, or have a file store and a capability each.
#   cli_letters_test.sh MESH MAILER OTHER file|postgres    MAILER: mailer.c; OTHER: any other module
. "$(dirname "$0")/../../support/lib.sh"
. "$(dirname "$0")/../../support/postgres.sh"
mailer="$2" other="$3" engine="$4"
use_private_epmd
export HOME="$dir" MESH_COOKIE=mesh
export MAILER_BROKEN="$dir/broken" MAILER_NO_RESTORE="$dir/no-restore"
http="127.0.0.1:$(free_ports 1)"
# shellcheck disable=SC3045 # dash and bash have it
ulimit -c 0

if [ "$engine" = postgres ]; then
    start_postgres
    store="$postgres_url" store_a="$postgres_url" capability_a=mail
else
    store="$dir/b.db" store_a="$dir/a.db" capability_a=side
fi

# start NAME FLAGS…: sets $pid. The commands ask the node a, and `mail` is on b, or with PostgreSQL on both.
start() {
    name="$1"
    shift
    : >"$dir/$name.out"
    "$program" run --name "$name@127.0.0.1" --listen 127.0.0.1 --connect a@127.0.0.1 --quarantine-ms 3600000 "$@" \
        >"$dir/$name.out" 2>>"$dir/$name.err" &
    pid=$!
    await grep -q 'is ready' "$dir/$name.out"
}
# start_both MODULE FLAGS-OF-B…
start_both() {
    module="$1"
    shift
    start a --module "$module" --capability "$capability_a" --store "$store_a"
    pid_a=$pid
    start b --module "$module" --store "$store" --http "$http" --wait-for 1 "$@"
    pid_b=$pid
}
stop_both() {
    kill "$pid_a" "$pid_b"
    wait "$pid_a" "$pid_b" || fail "a node has not stopped cleanly: $(cat "$dir/a.err" "$dir/b.err")"
}
online() { "$program" "$@" --node a@127.0.0.1 --timeout-ms 60000; }
offline() { "$program" "$@" --store "$store" --timeout-ms 60000; }
call() { online call mail Mailer "$@"; }
replies() { [ "$(call "$1" "$2")" = "$3" ]; }
# lists COUNT ARGUMENTS…
lists() {
    expected="$1"
    shift
    online letters "$@" >"$dir/out" && [ "$(sed 1d "$dir/out" | wc -l)" = "$expected" ]
}
# fill ID: gives the process a row and a tag. has_tables online|offline ID: it has both.
fill() {
    run 0 call "$1" '{:put, "log", 1, :first}'
    run 0 call "$1" '{:tag, "status", "open"}'
}
has_tables() { "$1" show mail Mailer "$2" >"$dir/out" && grep -qx 'status  "open"' "$dir/out" && grep -Eqx 'log +1' "$dir/out"; }
metric() { curl -fsS "http://$http/metrics" | grep -E "$1"; }

# ---- No store is created by mistake ----
[ "$engine" = postgres ] || : >"$dir/empty.db"
for command in letters 'ids mail' 'show mail Mailer x' 'forget mail Mailer x' 'forget mail Mailer --yes'; do
    # shellcheck disable=SC2086 # several words
    run 1 offline $command
    has_error 'is not a store'
done
if [ "$engine" = file ]; then
    run 1 "$program" letters --store "$dir/empty.db"
    [ -z "$(find "$dir" -name '*.db*' ! -name empty.db)" ] || fail "a store was created"
    for wrong in '--retry --drop' --force --yes '--kind posts' '--limit 0' '--lift --kind dead' '--retry=1' 'a b c d e' \
        '--store x --node a'; do
        # shellcheck disable=SC2086 # several words
        run 2 "$program" letters $wrong
    done
    run 2 "$program" forget mail Mailer x --yes
fi

# ---- Listing ----
touch "$MAILER_BROKEN"
start_both "$mailer" --capability mail
for id in 1 2 3 4; do
    run 0 call "dead-$id" '{:remind, "r", :fragile}'
done
run 0 call late '{:remind, "r", :stubborn}'
run 0 call late '{:remind, "s", :stubborn}'
for payload in 1 2 3; do
    run 0 call lost "{:post, \"nowhere\", \"x\", $payload}"
done
run 0 call sender '{:post, "mail", "receiver", :stubborn}'
run 0 call undone '{:post, "mail", "receiver", :stubborn}'
run 0 call undone '{:post, "mail", "receiver", :bounce}'
run 0 call kept '{:post, "mail", "counter", :first}'
run 0 call kept :count --key once
for id in late lost receiver dead-1 kept; do
    fill $id
done
run 0 online show mail Mailer late --table log
has_line '1    :first'
run 0 curl -fsS "http://$http/admin/table/mail/Mailer/late/log/descending/1"
has '"rows":\[\{"key":"1","value":"::first"'
run 0 curl -fsS "http://$http/admin/tagged/mail/Mailer/status/%22open%22"
has '\["late","open"\]'
run 0 online call "$capability_a" Mailer aside '{:remind, "r", :fragile}'
await lists 13
has '^KIND +CAPABILITY +MODULE +ID +NAME +STATUS +AGE +ATTEMPTS +TO +REASON +PAYLOAD$'
has '^post +mail +Mailer +lost +1 +waiting +[0-9]+ s +0 +nowhere/Mailer/x +MESH_ENO[A-Z]+ +1$'
has '^post +mail +Mailer +lost +3 +waiting +- +0 +nowhere/Mailer/x +behind an earlier post +3$'
has '^post +mail +Mailer +sender +1 +waiting +[0-9]+ s +1 +mail/Mailer/receiver +.*stubborn +:stubborn$'
has '^reminder +mail +Mailer +late +r +overdue +[0-9]+ s +0 +- +.* +:stubborn$'
has '^dead +mail +Mailer +dead-1 +[0-9]+ +dead +[0-9]+ s +1 +- +:fragile +\{:reminder, "r", [0-9]+, 0, :fragile\}$'
has "^dead +$capability_a +Mailer +aside "
lists 2 mail Mailer --kind reminder || fail "by kind"
lists 1 mail Mailer lost 2 --kind post || fail "by name"
run 0 online letters --limit 2
has_error 'more than these 2 match'
run 0 online letters mail Mailer sender --json
has '"status": "waiting", "age_ms": [0-9]+, "attempts": 1, "to": \{"capability": "mail", "module": "Mailer", "id": "receiver"\}'
await metric '^mesh_letters\{store="[0-9a-f]{16}",kind="post"\} 6$'
await metric '^mesh_letters\{store="[0-9a-f]{16}",kind="reminder"\} 2$'
await metric '^mesh_letters_oldest_seconds\{store="[0-9a-f]{16}",kind="dead"\} [1-9]'
await metric '^mesh_largest_table_bytes\{store="[0-9a-f]{16}"\} [1-9]'
# The dashboard's report names the processes behind these numbers.
run 0 curl -fsS "http://$http/admin/letter_counts"
perl -MJSON::PP -0ne '
    my ($census) = grep { $_ } map { $_->{value}{census} } @{decode_json($_)->{nodes}};
    my %letters = map { ("$_->{kind} $_->{id}" => $_) } @{$census->{letters}};
    exit !($census->{post}{count} == 6 && $letters{":post sender"}{to}{id} eq "receiver" &&
        $census->{reminder}{count} == 2 && $letters{":reminder late"}{age_ms} > 0)
' "$dir/out" || fail "the dashboard's report lacks a post or a reminder"
if [ "$engine" = file ]; then
    run 1 offline letters
    has_error 'is already open'
    has_error 'leave out --store'
fi

# ---- Dropping: a post is taken back and returned, unless it is forced ----
run 1 online letters mail Mailer undone --drop
has_error '2 letters match, and none was dropped'
run 0 online letters mail Mailer undone --drop --yes
has '^requested +post +mail +Mailer +undone +2 '
await replies undone :returned 1
await lists 1 mail Mailer undone --kind post
await sh -c "'$program' letters mail Mailer undone --node a@127.0.0.1 | grep returning"
run 1 online letters mail Mailer undone --drop
has '^refused +post '
run 0 online letters mail Mailer undone --drop --force
run 0 online letters mail Mailer lost 1 --drop --force
has '^deleted +post +mail +Mailer +lost +1 .* 1$'
has_error 'may or may not have been handled'
run 0 online letters mail Mailer late s --drop
run 1 online letters mail Mailer late s --drop
has_error 'nothing matches'

# ---- Retrying ----
rm "$MAILER_BROKEN"
for id in dead-1 late sender; do
    run 0 online letters mail Mailer $id --retry
    has "^retried .* $id "
done
await replies dead-1 :count 1
await replies late :count 1
await replies receiver :count 1
replies lost :returned 0 || fail "a deleted post was returned"
has_tables online late || fail "an edit of letters has changed the tables"
if [ "$engine" = postgres ]; then # beside a running activation
    run 0 offline forget mail Mailer receiver
    replies receiver :count 0 || fail "a node serves a state that was deleted from its store"
    replies receiver '{:rows, "log"}' 0 || fail "a node serves rows that were deleted from its store"
fi

# ---- Neither an edit nor `show` runs code of the module, and an edit works in a quarantine ----
stop_both
touch "$MAILER_NO_RESTORE"
start_both "$mailer" --capability mail
run 0 online letters mail Mailer dead-2 --drop
has '^deleted +dead '
lists 0 mail Mailer dead-2 || fail "the letter is still there"
run 0 online letters mail Mailer lost 3 --retry
run 0 online show mail Mailer lost # it is loaded to send its posts
has ' asleep .* \{0, 0\}$'
rm "$MAILER_NO_RESTORE"
stop_both
start a --module "$mailer" --capability mail --store "$store"
run 1 call lost :segfault
wait "$pid" || true
run 0 offline letters --kind quarantine
has '^quarantine +mail +Mailer +lost +- +blocked +- +1 +- +SIGSEGV; ends in [0-9]+ min +-$'
start_both "$mailer" --capability mail
await metric '^mesh_quarantined_ids 1$'
run 0 online stats --json
has '"quarantined": 1, '
run 0 online letters mail Mailer lost 2 --drop --force
run 1 call lost :count
run 0 online letters mail --lift
has '^lifted +quarantine +mail +Mailer +lost '
replies lost :count 0 || fail "the quarantine is not lifted"
stop_both

# ---- Without a node ----
run 0 offline show mail Mailer late
has '^- +stored +- +20[0-9TZ:-]+ +- +\{1, 0\}$'
run 0 offline ids mail dead-
has_line 'Mailer  dead-3'
run 0 offline letters mail Mailer dead-3 --retry
run 0 offline letters mail Mailer lost --drop
has_tables offline lost || fail "an edit without a node has changed the tables"
run 0 offline letters mail
has '^dead +mail +Mailer +dead-3 +[0-9]+ +retrying '
has '^post +mail +Mailer +lost +3 +dropping '
run 0 offline forget mail Mailer late
has_line "deleted the process's state"
run 0 offline forget mail Mailer late
has_line 'the store has no state of this process'
run 1 offline show mail Mailer late
start_both "$mailer" --capability mail --capability nowhere
await replies dead-3 :count 1
await replies lost :returned 1
replies lost '{:rows, "log"}' 1 || fail "the rows of an edited process"
replies late '{:rows, "log"}' 0 || fail "the rows of a forgotten process"
! has_tables online late || fail "the tables of a forgotten process"
[ "$(online call nowhere Mailer x :count)" = 0 ] || fail "a dropped post was handled"
run 0 call orphan '{:post, "void", "x", :unsent}'
stop_both

# ---- Without the module; with file stores, no node has the capability either ----
start_both "$other" --capability hall
run 0 online ids mail
has_line 'Mailer  kept'
run 0 online show mail Mailer counter
has '\{1, 0\}$'
has_tables online dead-1 || fail "the tables of a module that is not loaded"
run 0 online forget mail Mailer dead-1
run 1 online show mail Mailer dead-1
run 1 online forget mail Mailr kept
lists 1 mail Mailer orphan || fail "the post of a module that is not loaded"
run 0 online ids mail
left=$(sed 1d "$dir/out" | wc -l)
run 1 online forget mail Mailer
has_line "processes with saved state: $left"
has_error 'posts that are kept: 1\.'
has_error 'add --yes'
run 0 online forget mail Mailer --yes --json
has_line "{\"deleted\": true, \"processes\": $left, \"keys\": 1, \"posts_kept\": 1}"
lists 1 mail || fail "only the post remains"
stop_both

# A sender's numbers continue, so a receiver, which has kept its mark, takes the next post for a new one.
start_both "$mailer" --capability mail
run 0 call kept '{:post, "mail", "counter", :second}'
await replies counter :count 1
replies kept '{:rows, "log"}' 0 || fail "the rows of a forgotten module"
fill counter
run 0 online forget mail Mailer --yes
has_line 'processes forgotten: 2; idempotency keys deleted: 0'
replies counter :count 0 || fail "a running process is not forgotten with its module"
replies counter '{:rows, "log"}' 0 || fail "the rows of a running process that was forgotten"
stop_both
run 0 "$program" export --store "$store" --capability mail
! grep -E '"kind":"(tag|table_row)"' "$dir/out" || fail "forgotten tables or tags are exported"
