#!/bin/sh
# Checks that each test of the examples, the templates and the manual is strict, so that a mistake fails it; and that
# src/node/testkit/strict.def agrees with the log messages.
set -eu
cd "$(dirname "$0")/../../.."
awk '
    has_begun && !/mesh_test_strict\(\);|\.strict\(\);/ { print FILENAME ":" FNR ": not strict"; failed = 1 }
    { has_begun = /^ *(mesh_test_begin\(|mesh::test [a-z])/ }
    END { exit failed }
' examples/*/*.c examples/*/*.cpp src/cli/templates/*_test.* README.md docs/*.md docs/reference/*.md

# The first file is the list, on one line. A strict test fails for the messages in `unlisted`, and no name excuses them:
# they need real threads, signals, certificates or BEAM nodes, or the test has set its cluster up wrongly.
tr '\n' ' ' <src/node/testkit/strict.def | awk -F '|' '
    function fail(text) { print text; failed = 1 }
    function texts(call, into,    parts, count, i) {
        count = split(call, parts, "\"")
        for (i = 2; i < count; i += 2)
            into[i / 2] = parts[i]
        return (count - 1) / 2
    }
    BEGIN {
        unlisted = "quarantine|is stuck|handler crash|worker|server mesh|init_arg|statics|passivation timed|stop node|" \
                   "capabilit(y settings|ies)|earlier release|Elixir"
    }
    FILENAME == "-" {
        count = split($0, calls, / (FAULTS|MISTAKE)\("/)
        for (i = 2; i <= count; i++) {
            sub(/\/\*.*/, "", calls[i])
            found = texts("\"" calls[i], text)
            if (calls[i] ~ /", (true|false),/)
                mistakes[text[1]] = text[2]
            else
                while (found > 0)
                    faults[text[found--]] = 1
        }
        next
    }
    /^## / { section = $0 }
    FILENAME ~ /log-messages/ && $3 ~ /^ (warn|error) $/ {
        message = substr($2, 3, length($2) - 4)
        kinds = (message in mistakes)
        logged[message] = 1
        for (start in faults)
            if (index(message, start) == 1)
                kinds += used[start] = 1
        if (kinds > 1 || (kinds == 0 && section ~ /Processes|Storage|The cluster/ && message !~ unlisted))
            fail("strict.def must list this once: " message)
    }
    END {
        for (start in faults)
            if (!(start in used))
                fail("strict.def: no warning or error begins with: " start)
        for (message in mistakes)
            if (!(message in logged))
                fail("strict.def: this is no warning or error: " message)
        exit failed
    }
' - docs/reference/log-messages.md
