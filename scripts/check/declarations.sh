#!/bin/sh
# Checks that a name leads to its header. A function or variable that x.c defines is declared in one of these:
# - a public header;
# - x.h, or a header whose name x extends, as gate.h declares gate_save.c;
# - a header whose name the function's extends, as cluster.h declares cluster_route;
# - an internal header of its module: one without a source whose first word is that of x or of the folder, as
#   keys_state.h declares keys_cache.c;
# - the internal header of its folder, which the table below names.
# Unless it is public, the header is in the folder of x.c or above it. So a header never declares a higher layer, and
# layers.sh can rely on includes.
# Prints FILE:LINE for each violation, and fails if there is one.
#   declarations.sh [ROOT]    ROOT holds src/ and include/ (default: this project)
set -eu
cd "${1:-$(dirname "$0")/../..}"

find src include -name '*.[ch]' -not -path '*/templates/*' | LC_ALL=C sort |
    ctags -L - --sort=no --languages=C --langmap=C:.c.h --kinds-C=fpvx --extras=+f -x \
        --_xformat='%N|%K|%F|%n|%s|%{file}' |
    awk -F '|' '
    BEGIN {
        internal("actor/inspect/reports cli/config/sources cluster/elixir/state cluster/shards/state")
        internal("gateway/routes/exchange gateway/routes/findings/rules gateway/websocket/state net/discovery/strategy")
        internal("net/groups/groups_state node/admin/jobs node/core/transport node/otp/services")
        internal("node/transport/junction")
        # Two folders have more than one. Here the inline functions of the fast paths call the general code.
        internal("base/term/fields/mover base/term/fields/plan")
        # The store has a header for each kind of caller, so that an engine sees only its own interface.
        internal("store/engine store/front store/page store/reads store/reason store/scan store/subqueues store/tables")
    }
    function internal(stems,    list, i) {
        for (i = split(stems, list, " "); i > 0; i--)
            is_internal["src/" list[i] ".h"] = 1
    }
    function folder(path) {
        sub(/[^\/]*$/, "", path)
        return path
    }
    # Returns the name of a file or folder, without its extension and the suffix _io.
    function stem(path) {
        sub(/(_io)?\.[ch]$|\/$/, "", path)
        sub(/^.*\//, "", path)
        return path
    }
    function extends(long, short) {
        return index(long "_", short "_") == 1
    }
    function may_declare(header, name, source,    word) {
        if (index(source, folder(header)) != 1)
            return 0
        if (header in is_internal || extends(stem(source), stem(header)) || extends(name, stem(header)))
            return 1
        word = stem(header)
        sub(/_.*$/, "", word)
        return !((substr(header, 1, length(header) - 1) "c") in exists) &&
            (extends(stem(source), word) || stem(header) == stem(folder(header)))
    }
    $2 == "file" {
        exists[$3] = 1
    }
    $2 ~ /^(function|variable)$/ && $3 ~ /\.c$/ && $6 != "file" && $5 == "" {
        definer[$1] = $3
    }
    $2 ~ /^(prototype|externvar)$/ && $3 ~ /^src\/.*\.h$/ {
        declarations[++count] = $0
    }
    END {
        for (i = 1; i <= count; i++) {
            $0 = declarations[i]
            if ($1 in definer && !may_declare($3, $1, definer[$1])) {
                printf "%s:%d: %s belongs in the header of %s\n", $3, $4, $1, definer[$1]
                bad++
            }
        }
        exit bad > 0
    }
'
