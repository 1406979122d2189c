#!/bin/sh
# Checks that no sample calls a function inside assert, apart from the pure ones below. Users copy samples, and a build
# with NDEBUG would skip the call. A test program uses CHECK instead (examples/support/check.h).
set -eu
cd "$(dirname "$0")/../../.."
grep -rlE '\<assert *\(' ./*.md docs include examples src/cli/templates | xargs awk '
    BEGIN { pure = "^(sizeof|strcmp|strlen|memcmp|size|empty|body|header)$" }
    FNR == 1 { depth = 0 }
    {
        rest = $0
        gsub(/"([^"\\]|\\.)*"|\047([^\047\\]|\\.)\047/, "\"\"", rest) # string and character literals
        # Takes each parenthesis with the name and the template arguments before it. depth counts those open in assert.
        while (match(rest, /([A-Za-z_][A-Za-z_0-9]*(<[^()]*>)? *)?\(|\)/)) {
            token = name = substr(rest, RSTART, RLENGTH)
            rest = substr(rest, RSTART + RLENGTH)
            sub(/[<( )].*/, "", name)
            if (depth == 0) {
                depth = name == "assert"
                continue
            }
            depth += token == ")" ? -1 : 1
            if (name != "" && name !~ pure) {
                print FILENAME ":" FNR ": NDEBUG would skip this call inside assert: " name
                failed = 1
            }
        }
    }
    END { exit failed }
'
