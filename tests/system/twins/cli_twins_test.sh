#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that routes, descriptions and `mesh check` treat a typed C module like its twin in C++.
#   cli_twins_test.sh MESH DEPOT-C DEPOT-CPP DEPOT-BREAKING LAMP-LISTED LAMP-WITH-C LAMP-WITH-CPP
. "$(dirname "$0")/../../support/lib.sh"
in_c="$2" in_cpp="$3" breaking="$4" listed="$5" with_c="$6" with_cpp="$7"
use_private_epmd
export HOME="$dir" TMPDIR="$dir" MESH_COOKIE=mesh MESH_SPIN_US=0
http="127.0.0.1:$(free_ports 1)"

lacks() { ! grep -qE -e "$1" "$dir/out" || fail "unexpected '$1'"; }
# route METHOD BODY: prints the response and its status in one line.
route() {
    curl -sS -w ' %{http_code}' "http://$http/call/home/Depot/a/$1" -H 'Content-Type: application/json' \
        -H 'Mesh-Timeout-Ms: 100000' -d "$2" | tr -d '\n'
    echo
}

# serve NAME PLUGIN: writes what a node with the plugin says to the folder NAME, and leaves the store NAME.db. That has
# a state, a post and a reminder, each with a quantity of 300.
serve() {
    mkdir "$dir/$1"
    "$program" run --name a@127.0.0.1 --listen 127.0.0.1 --http "$http" --module "$2" --capability home,shards=8 \
        --store "$dir/$1.db" >"$dir/$1.log" 2>&1 &
    await grep -q 'is ready' "$dir/$1.log"
    curl -fsS "http://$http/openapi.json" >"$dir/$1/openapi.json"
    "$program" describe --node a@127.0.0.1 --timeout-ms 100000 >"$dir/$1/node.txt"
    "$program" describe "$2" >"$dir/$1/file.txt"
    "$program" describe "$2" --json >"$dir/$1/file.json"
    while read -r method body; do route "$method" "$body"; done >"$dir/$1/routes.txt" <<'END'
add {"sku": "tea", "qty": 300}
add {"qty": 0}
add {"qty": 1.5}
add {"qyt": 1}
stack [3, 1]
stack [1]
burn []
reverse [1, 2, 3]
echo {"size": [1, 2]}
echo {"serial": "18446744073709551615", "route": [{"city": "Oslo"}, {}], "contents": [{}]}
say "hi"
ship ["b", {"qty": 300}]
expect [86400000, {"qty": 300}]
look []
END
    kill $!
    wait $!
}

# ---- Routes and descriptions ----
serve c "$in_c"
serve cpp "$in_cpp"
run 0 diff -r "$dir/c" "$dir/cpp"
run 0 cat "$dir/c/routes.txt"
has_line '1 200'
has_line '[3,2,1] 200'
has 'HTTP_REFUSED.*bad_quantity.* 422$'
has 'HTTP_REFUSED.*no_shelf.* 400$'
has 'HTTP_REFUSED.*insured.* 409$'
has 'HTTP_ARGUMENT.*size: expected 3 elements.* 400$'
has 'only live clients.* 404$'
has '"items":\[\{"sku":"tea","qty":300\}\],"shelves":\[0,0,0\],"received":0\} 200$'
run 0 cat "$dir/c/openapi.json"
has '"/call/home/Depot/\{id\}/add"'
run 0 cat "$dir/c/node.txt"
has_line '  field items: list<item>'
has_line '  method look(): depot, const'
has_line '  method order(item): uint64, for live clients'

# ---- Builds. As for any durable module without MESH_TABLES, a note says that tables are not compared ----
only_note='^\{"ok": true, "differences": \[\{"verdict": "unchecked", "module": "Depot", "path": "tables", [^}]*\}\]'
run 0 "$program" check "$in_c" "$in_cpp" --strict --json
has "$only_note"
run 0 "$program" check "$in_cpp" "$in_c" --strict --json
has "$only_note"
for released in "$in_c" "$in_cpp"; do
    run 3 "$program" check "$breaking" "$released"
    has '^orphans data: Depot state.received: .*add .\(MESH_RENAMED, "received"\). after'
    has '^unreadable: Depot .*qty: it was int32_t'
    lacks 'MESH_SAVED_AS|upgrade_fields|MESH_[A-Z]+\("'
done

# ---- Stores ----
for store in "$dir/c.db" "$dir/cpp.db"; do
    for plugin in "$in_c" "$in_cpp"; do
        run 0 "$program" check "$plugin" --store "$store" --strict
        has_line 'Depot state: 1 decoded'
        has_line 'Depot methods.receive: 2 decoded'
    done
    run 3 "$program" check "$breaking" --store "$store"
    has '^unreadable: Depot state: 1 .*items\[0\].qty: out of range: 300'
    has '^unreadable: Depot methods.receive: 2 .*argument 1.qty: 300 is out of range'
done

# ---- Plugins with several actors. The report has a line for each time that a module is exported ----
for plugin in "$listed" "$with_c" "$with_cpp"; do
    run 0 "$program" check "$plugin"
    [ "$(grep -c '^unchecked: Lamp tables' "$dir/out")" = 1 ] || fail "the Lamp is not exported once"
    [ -z "$(sort "$dir/out" | uniq -d)" ] || fail "a line is repeated"
done
