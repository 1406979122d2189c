#!/bin/sh
# Tests that layers.sh reports each forbidden include, call and misplaced file with its location, and nothing else.
set -eu
check="$(cd "$(dirname "$0")/../../.." && pwd)/scripts/check/layers.sh"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT

# write FILE [INCLUDE]: the include is on line 2.
write() {
    mkdir -p "$(dirname "$tree/$1")"
    printf '#include <stddef.h>\n%s\n' "${2:+#  include $2 /* a comment */}" >"$tree/$1"
}

# refuses FILE [INCLUDE]
refuses() {
    write "$@"
    if found=$("$check" "$tree") || [ "$(echo "$found" | cut -d : -f 1,2)" != "$1:$#" ]; then
        echo "expected $1:$# for ${2:-the file}, got: $found"
        exit 1
    fi
    rm "$tree/$1"
}

write include/mesh/term.h '<mesh/error.h>'
write src/base/util/clock.c '<time.h>'
write src/base/term/text/print.c '"base/util/log/log.h"'
write src/store/store_open.c '"store/file/file.h"'
write src/store/file/rescue/rescue.c '"store/file/file.h"'
write src/store/postgres/postgres.c '"store/engine.h"'
write src/actor/state/stored/saved.c '"store/store.h"'
write src/net/distribution/sockets/socket_io.c '<sys/socket.h>'
write src/net/discovery/gossip_io.c '<net/if.h>'
write src/node/core/links.c '"node/core/wire/envelope.h"'
write src/node/assembly/node.c '"actor/durable/durable.h"'
write src/gateway/http/head.c '"base/util/utf8.h"'
write src/cli/main.c '"gateway/routes/server.h"'
write src/cli/text/table.c '"table.h"'
write tests/unit/base/term/build_test.c '"support/check.h"'
write scripts/check/format.sh
"$check" "$tree"

refuses src/base/util/a.c '"base/term/build.h"'
refuses src/base/term/a.c '"actor/runtime/runtime.h"'
refuses src/base/term/a.c '<actor/runtime/runtime.h>'
refuses src/base/term/a.c '"../util/list.h"'
refuses src/base/term/a.c '"bsae/util/list.h"'
refuses src/base/term/a.c '<pthread.h>'
refuses src/cluster/elixir/a.c '<netinet/tcp.h>'
refuses src/cluster/shards/a.c '"store/store.h"'
refuses src/actor/state/a.c '"cluster/shards/cluster.h"'
refuses src/actor/runtime/call/a.c '"actor/durable/gate.h"'
refuses src/net/remote/a.c '"store/store.h"'
refuses src/net/distribution/codec/a.c '<sys/socket.h>'
refuses src/net/discovery/a.c '<uv.h>'
refuses src/store/a.c '"store/file/file.h"'
refuses src/store/postgres/a.c '"store/file/file.h"'
refuses src/node/core/wire/a.c '"node/core/rights.h"'
refuses src/node/core/a.c '"node/transport/junction.h"'
refuses src/gateway/routes/a.c '"node/core/node.h"'
refuses src/gateway/routes/a.c '"cli/text/text.h"'
refuses src/gateway/routes/a.c '"base/util/log/log.h"'
refuses src/cli/a.c '"base/util/log/log_tail.h"'
refuses src/cli/a.c '"base/util/clock.h"'
refuses src/gateway/http/a.c '"base/util/random.h"'
refuses src/cluster/shards/a.c '"base/util/os/os_clock.h"'
refuses src/cli/text/a.c '"cli/config/sources.h"'
refuses src/cli/client/a.c '"cli/commands/start.h"'
refuses src/node/core/a.c '"actor/durable/durable.h"'
refuses src/actor/runtime/call/a.c '"actor/runtime/reload/reload.h"'
refuses src/node/transport/a.c '"node/assembly/node.h"'
refuses include/mesh/a.h '"base/util/list.h"'
for file in src/a.c src/misc/a.c src/cli/misc/a.c src/actor/a.c tests/unit/term/a_test.c tests/misc/a.sh scripts/a.sh \
    bench/a.c examples/a.c; do
    refuses $file
done

# write_code FILE CODE [FUNCTION]: the code is on line 3, in a function.
write_code() {
    mkdir -p "$(dirname "$tree/$1")"
    printf 'int %s(void)\n{\n    %s\n}\n' "${3:-caller}" "$2" >"$tree/$1"
}

# refuses_call FILE CODE
refuses_call() {
    write_code "$@"
    if found=$("$check" "$tree") || [ "$(echo "$found" | cut -d : -f 1,2)" != "$1:3" ]; then
        echo "expected $1:3 for $2, got: $found"
        exit 1
    fi
    rm "$tree/$1"
}

# Public headers declare the functions of every layer, so calls are checked apart from includes.
write_code src/base/term/low.c 'return 0;' mesh_low
write_code src/actor/durable/extension.c 'return mesh_low();' mesh_extension
write_code src/node/api/high.c 'return mesh_extension();' mesh_high
write_code src/gateway/ports/port.c 'return mesh_high();' mesh_port
write_code src/node/api/suffix.c 'return 0;' on_mesh_low
write_code src/base/term/text.c 'puts("\" mesh_high()"); /* mesh_high() */ return on_mesh_high(mesh_low());'
write_code include/mesh/inline.h 'return mesh_high();' mesh_inline
printf '#define MESH_MACRO \\\n    mesh_inline()\n' >"$tree/include/mesh/macro.h"
"$check" "$tree"
refuses_call src/actor/supervisor/a.c 'return mesh_high();'
refuses_call src/node/admin/a.c "putchar('\"'); /* a comment */ return mesh_high();"
refuses_call src/node/admin/a.h 'return run(mesh_high);'
refuses_call src/node/admin/a.c 'return mesh_inline();'
refuses_call src/node/admin/a.c 'return MESH_MACRO;'
refuses_call src/node/core/a.c 'return mesh_extension();'
refuses_call src/node/api/a.c 'return mesh_port();'

# An exception allows one include in one file. The list has no unused lines, and cannot grow.
list=scripts/check/core_includes.txt
write src/node/core/listed.c '"node/beam/beam.h"'
echo 'node/core/listed.c node/beam/beam.h' >"$tree/$list"
"$check" "$tree"
refuses src/node/core/a.c '"node/beam/beam.h"'
yes 'node/core/listed.c node/beam/beam.h' | head -n 50 >"$tree/$list"
"$check" "$tree" | grep -q "^$list:.*may only shrink"
echo 'node/core/listed.c node/beam/beam.h' >"$tree/$list"
rm "$tree/src/node/core/listed.c"
"$check" "$tree" | grep -q "^$list:1: .*delete the line"
rm "$tree/$list"

for i in $(seq 42); do write "tests/stress/$i.c"; done
refuses tests/stress/a.c
