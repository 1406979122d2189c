#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh export and mesh import on what a node has saved, with file stores, and the other commands that read or
# copy tables and tags. tests/unit/node/dump and the procedures in docs/stores.md cover PostgreSQL.
#   cli_transfer_test.sh MESH MODULE    MODULE: mailer.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2"

use_private_epmd
export HOME="$dir" MAILER_BROKEN="$dir/broken"
cd "$dir" || exit

start() {
    : >node
    "$program" run --cookie mesh --name a@127.0.0.1 --listen 127.0.0.1 --module "$module" --capability mail "$@" >node 2>&1 &
    pid=$!
    await grep -q 'is ready' node
}
call() { "$program" call mail Mailer "$@" --cookie mesh; }
count_is() { [ "$("$program" call "$1" Mailer "$2" :count --cookie mesh)" = "$3" ]; }
# says PATTERN: like has_error, for a message that docs/reference/errors.md lists.
says() {
    has_error "$1"
    record transfer "$(grep -E -m 1 -e "$1" "$dir/err")"
}
has_no_post() { [ "$("$program" letters --kind post --all --json --cookie mesh)" = '[]' ]; }
has_dead_letter() { "$program" letters --kind dead --cookie mesh | grep -q fragile; }

# Bob has got one post, and another waits for a capability that no node has.
: >broken
start --store old.db
run 0 call alice '{:post, "mail", "bob", 1}' --key first
run 0 call alice '{:post, "later", "carol", {1.0, 18446744073709551615}}'
run 0 call alice '{:remind, "soon", :stubborn}'
run 0 call bob '{:remind, "once", :fragile}'
await count_is mail bob 1
await has_dead_letter
for key in -1 '{2, :b}' "\"it's\"" '<<255, 27>>'; do
    run 0 call bob "{:put, \"log\", $key, %{of: $key}}"
done
run 0 call bob '{:tag, "status", "away"}'
run 0 "$program" backup copy.db --cookie mesh

# mesh show lists tags and tables, and its hint leads through the pages.
show() { "$program" show mail Mailer "$@" --cookie mesh; }
run 0 show bob
has_line 'status  "away"'
has '^log +4$'
run 0 show bob --json
has '"tags": \[\{"tag": "status", "value": "\\"away\\""\}\], "tables": \[\{"table": "log", "count": 4\}\], "tag_count": 1, "table_count": 1'
run 0 show alice --json
[ "$(jq -c '.[0] | keys_unsorted' out)" = '["node","process","since","saved","reminders","state"]' ] || fail "no tables"
from="" keys=""
for page in 1 2 3 4; do
    eval "run 0 show bob --table log --reverse --limit 1 $from"
    keys="$keys$(sed -n '2s/  .*//p' out);"
    from=$(sed -n 's/^1 of 4 rows; for the next page, use //p' err)
done
[ "$keys$from" = "<<255, 27>>;\"it's\";{2, :b};-1;" ] || fail "after page $page: $keys$from"
run 0 show bob --table log --from j --json
has_line '[{"table": "log", "count": 4, "next": null, "rows": [{"key": "<<255, 27>>", "value": "%{of: <<255, 27>>}", "bytes": 16, "truncated": false}]}]'
run 1 show bob --table log --from '{1,'
has_error 'expected a key'
run 1 show nobody --table log
run 2 show bob --reverse
run 2 show bob --table log --limit 1001

run 1 "$program" export --store old.db
has_error 'run .mesh backup. and export the copy'
kill -KILL "$pid"
wait "$pid" 2>/dev/null || true

run 0 "$program" rescue old.db rescued.db
run 0 "$program" export all.jsonl --store old.db
has_error '^exported 2 processes'
[ "$(stat -c %a all.jsonl)" = 600 ] || fail "others can read the export"
kinds=$(jq -r .kind all.jsonl | sort -u | tr '\n' ' ')
[ "$kinds" = 'attempt dead_letter end header key mark post reminder sent state table_row tag ' ] || fail "kinds: $kinds"

# A backup and a rescue have the tables and tags.
grep -E '"kind":"(table_row|tag)"' all.jsonl >tables.jsonl
for copy in copy.db rescued.db; do
    "$program" export --store $copy --quiet | grep -E '"kind":"(table_row|tag)"' | cmp -s - tables.jsonl || fail $copy
    run 0 "$program" show mail Mailer bob --table log --store $copy
    has_error '^4 of 4 rows$'
done

# It survives a pipe and jq, and a node goes on where the first has ended.
"$program" export --store old.db --quiet | jq -c . | "$program" import --store new.db >out || fail "the pipe"
has ': 2 added$'
run 0 "$program" export --store new.db
cmp -s out all.jsonl || fail "the stores differ"
start --store new.db --capability later
await count_is later carol 1
run 0 call alice '{:post, "mail", "bob", 1}' --key first
run 0 call alice '{:post, "mail", "bob", 2}'
await count_is mail bob 2
has_dead_letter || fail "the dead letter is gone"
[ "$(call bob '{:rows, "log"}')" = 4 ] || fail "the imported rows"
await has_no_post
run 1 "$program" import all.jsonl --store new.db --overwrite
says 'is already open'
kill "$pid"
wait "$pid"

# Overwriting and editing.
run 1 "$program" import all.jsonl --store new.db
says '^mesh import: all.jsonl: line 2: the store already has the process "alice"'
has_error '^Nothing was imported'
jq -c 'select(.id == "bob") | if .kind == "state" then .state["$tuple"][0] = 40 else . end' all.jsonl >bob.jsonl
run 1 "$program" import bob.jsonl --store new.db --overwrite
has_error 'line 1: .* add --edited$'
run 0 sh -c "cat bob.jsonl | '$program' import --store new.db --overwrite --edited"
has ': 1 replaced$'
run 0 "$program" show mail Mailer bob --store new.db
has '\{40, 0\}$'

# mesh show says how many tags and tables it omits.
jq -nc '{capability: "mail", module: "Mailer", id: "many"} + ({kind: "state", state: 0},
    {kind: "tag", name: "\(range(1002))", value: 1}, {kind: "table_row", table: "\(range(1003))", key: 1, value: 1})' \
    >many.jsonl
run 0 "$program" import many.jsonl --edited --store many.db
run 0 "$program" show mail Mailer many --store many.db
has_line 'and 2 more, which mesh export includes'
has_line 'and 3 more, which mesh export includes'

# Reclaiming a mark leaves the receiver's tables and tags.
run 0 "$program" forget mail Mailer alice --store new.db
run 0 "$program" reclaim new.db mail Mailer --yes --retired-ids
has '^marks deleted: 2'
"$program" export --store new.db --quiet | grep -E '"kind":"(table_row|tag)"' | cmp -s - tables.jsonl || fail "reclaim"

# A bad file changes nothing.
sed '$d' all.jsonl >cut.jsonl
run 1 "$program" import cut.jsonl --store cut.db
says 'the input is cut short'
sed '3s/"id"/"ident"/' all.jsonl >bad.jsonl
run 1 "$program" import bad.jsonl --store cut.db
says '^mesh import: bad.jsonl: line 3: unknown member "ident"'
sed '3s/"kind":"[a-z_]*"/"kind":"stat"/' all.jsonl >bad.jsonl
run 1 "$program" import bad.jsonl --store cut.db
says 'line 3: unknown kind "stat"'
sed '3s/"module":"Mailer"/"module":1/' all.jsonl >bad.jsonl
run 1 "$program" import bad.jsonl --store cut.db
says 'line 3: "module": expected '
sed '1s/"version":1/"version":2/' all.jsonl >bad.jsonl
run 1 "$program" import bad.jsonl --store cut.db
says 'line 1: the export has version 2'
run 1 sh -c "cat all.jsonl | TMPDIR=missing '$program' import --store cut.db --overwrite"
says 'cannot write a temporary file in missing: No such file'
run 1 sh -c "gzip -c all.jsonl | '$program' import --store cut.db"
has_error 'standard input: line 1: the text is not UTF-8'
[ ! -e cut.db ] || fail "a bad file has created a store"
run 0 "$program" import cut.jsonl --store cut.db --edited --dry-run
has_error '^warning: cut.jsonl: line [0-9]+: an export lacks its "end" line'
run 0 sh -c "head -n 1 all.jsonl | cat - all.jsonl | '$program' import --store cut.db --edited --dry-run"
has_error '^warning: standard input: line 2: an export lacks its "end" line'
run 1 sh -c "head -n 2 all.jsonl | '$program' import --store new.db --edited --overwrite"
says 'line 2: an export lacks its "end" line'
has_error '^Nothing was imported'
run 1 "$program" import all.jsonl --store missing/new.db --dry-run
has_error 'its directory does not exist'

# A pipe saves its first batch of 4,096 processes before it notices a misplaced or missing line.
jq -nc '{kind: "header", format: "mesh-export", version: 1},
    ({kind: "state", id: "a", state: 1}, {kind: "sent", id: "a", number: 1}, {kind: "stateless", id: "\(range(4096))"}
        | . + {capability: "c", module: "M"}),
    {kind: "end", records: 4098}' >many.jsonl
run 1 sh -c "sed '3{h;d};4099G' many.jsonl | '$program' import --store pipe.db"
says 'line 4099: the records of the process "a" .* must be together'
has_error 'saved without its misplaced or missing lines'
run 1 sh -c "sed 3d many.jsonl | '$program' import --store pipe.db"
says 'the export had 4098 records'
has_error 'saved without its misplaced or missing lines'
run 0 "$program" import many.jsonl --store pipe.db --id a --overwrite
has '\(2 records\): 1 replaced$'

# A failed export is an error, and leaves no file.
run 1 "$program" export all.jsonl --store old.db
has_error 'already exists'
run 1 "$program" export none.jsonl --store old.db --id nobody
has_error 'no process matches'
run 1 sh -c "'$program' export --store old.db >/dev/full"
has_error 'No space left on device'
run 1 perl -e 'pipe(R, W); close R; open(STDOUT, ">&W"); exec @ARGV' "$program" export --store old.db
has_error 'Broken pipe'
[ -z "$(find . -name 'none.jsonl*' -o -name '*.part-*')" ] || fail "a file is left"
