#!/bin/sh
# Checks two naming rules in the library and its programs:
# - Every file-scope function, type, enumerator, macro and variable has a unique name, so that grep, a debugger and a
#   profile find it, and the sources compile in unity builds.
# - A static name begins with a word of its file's or folder's name, in the singular or plural: pending_take in
#   pending_calls.c, link_end in net_link_io.c, api_check_text in node/api/check.c.
# It also checks that no < or > compares the kind of a message.
# Prints FILE:LINE for each violation, and fails if there is one.
#   names.sh [ROOT]    ROOT holds src/ and include/ (default: this project)
set -eu
cd "${1:-$(dirname "$0")/../..}"

if grep -rnE 'kind [<>]=? MESSAGE_|MESSAGE_[A-Z_]+ [<>]=? [^ ]*kind' src; then
    echo "the kinds of messages have no order: use message_has_trait"
    exit 1
fi

find src include -name '*.[ch]' -not -path '*/templates/*' | LC_ALL=C sort |
    ctags -L - --sort=no --languages=C --langmap=C:.c.h --kinds-C=dfegstuv -x --_xformat='%N|%K|%F|%n|%s|%{file}' |
    awk -F '|' '
    BEGIN { # the folders whose names have another prefix
        prefix["live"] = "clients"
        prefix["routes"] = "http"
        prefix["transport"] = "junction"
        prefix["websocket"] = "ws"
    }
    # Whether a is b, or its plural or singular.
    function same(a, b) {
        return a == b || a == b "s" || b == a "s" || a == b "es" || b == a "es"
    }
    function carries_module(name, file,    path, words, first, n, m, i) {
        n = split(file, path, "/")
        sub(/(_io)?\.c$/, "", path[n])
        m = split(path[n], words, "_")
        split(name, first, "_")
        for (i = 1; i <= m; i++)
            if (same(first[1], words[i]))
                return 1
        for (i = 2; i < n; i++)
            if (same(first[1], path[i]) || same(first[1], prefix[path[i]]))
                return 1
        return 0
    }
    function blame(why) {
        printf "%s:%d: %s %s %s\n", $3, $4, $2, $1, why
        bad++
    }
    # What is in a function, or has no name.
    $1 ~ /^__anon/ || $5 ~ /::/ || ($5 != "" && $2 != "enumerator") {
        next
    }
    {
        is_type = $2 ~ /^(struct|union|enum|typedef)$/
        stem = $3
        sub(/(_x86_64|_aarch64)?\.[ch]$/, "", stem)
        # One thing: a public type and its typedef; the forms of a function or macro under #if; a list that a macro makes.
        if ($1 in where && !(is_type && $1 ~ /^mesh_/) && !(stem == stems[$1] && ($2 == kind[$1] || kind[$1] == "macro")))
            blame("has the name of a " kind[$1] " in " where[$1])
        where[$1] = $3
        stems[$1] = stem
        kind[$1] = $2
        if (($2 == "function" || $2 == "variable") && $3 ~ /\.c$/ && $6 == "file" && !carries_module($1, $3))
            blame("does not begin with its module")
    }
    END { exit bad > 0 }
'
