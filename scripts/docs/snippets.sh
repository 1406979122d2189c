#!/bin/sh
# Compiles the C and C++ code of one Markdown document, runs its programs, commands and sessions, and compares their
# output with the document.
#   snippets.sh DOCUMENT FOLDER [FLAG…]
# FOLDER receives the extracted code. The flags go to the compiler: include paths and libraries.
# Errors name the line of the document. The rules are in CONTRIBUTING.md, "Code in the documents".
set -eu
[ $# -ge 2 ] || {
    echo "usage: snippets.sh DOCUMENT FOLDER [FLAG...]" >&2
    exit 2
}
document="$1" out="$2"
shift 2
rm -rf "$out"
mkdir -p "$out"
out=$(cd "$out" && pwd)
warnings="-Wall -Wextra $("$(dirname "$0")/../check/tested.sh" --werror) -Wno-unused -Wno-unused-parameter"
awk -v OUT="$out" -f "$(dirname "$0")/snippets.awk" "$document" >"$out/list"

failed=0
blame() {
    echo "$document:$1: $2" >&2
    failed=1
}

# compare LINE EXPECTED FILE: an empty name expects nothing. Pids differ only in their node's name, if they show one.
any_pid='s/\(#PID<[^>]*[^0-9.>]\|#PID<\)[0-9.]*>/\1>/g'
compare() {
    [ -n "$2" ] || return 0
    sed "$any_pid" "$2" >"$out/wanted"
    sed "$any_pid" "$3" | diff -u "$out/wanted" -
}

# Runs a command for the block at line $1; compares its output with file $2 unless that is empty.
run() {
    line="$1" expected="$2"
    shift 2
    timeout 100 "$@" >"$out/line$line.stdout" || {
        blame "$line" "ended with status $?"
        return 0
    }
    compare "$line" "$expected" "$out/line$line.stdout" >&2 || blame "$line" "printed something else than the document says"
}

# again LINE EXPECTED FILE: once more.
# shellcheck disable=SC2317 # called by await
again() {
    timeout 100 sh -eu "$3" >"$out/line$1.stdout" && compare "$1" "$2" "$out/line$1.stdout"
}

# await COMMAND…: whether it comes to succeed. Only what hangs takes so long.
await() {
    late=$(($(date +%s) + 100)) tries=0
    until "$@" >/dev/null 2>&1; do
        [ "$(date +%s)" -lt "$late" ] || return 1
        tries=$((tries + 1))
        if [ "$tries" -le 6 ]; then sleep 0.05; else sleep 0.4; fi # a long wait must not slow down a compiler
    done
}

# What runs until the end of the document: one command a block, which takes the place of the shell.
running=""
# shellcheck disable=SC2317 # called by the trap
end() {
    for pid in $running; do
        kill "$pid" 2>/dev/null || true
    done
    wait
}
trap end EXIT
trap 'exit 1' INT TERM

# start LINE FILE INPUT: in the background.
start() {
    sh -euc "exec $(cat "$2")" <"$3" >"$out/line$1.stdout" 2>"$out/line$1.stderr" &
    running="$! $running"
}

# shellcheck disable=SC2317 # called by await
begins_with() {
    head -c "$(($(wc -c <"$1") - 1))" "$1" >"$out/wanted"
    head -c "$(wc -c <"$out/wanted")" "$2" | cmp -s "$out/wanted" -
}

# background LINE FILE EXPECTED: goes on when its output begins as expected, be its last line complete or not.
background() {
    start "$1" "$2" /dev/null
    [ -z "$3" ] || await begins_with "$3" "$out/line$1.stdout" || {
        head -n 20 "$out/line$1.stdout" "$out/line$1.stderr" >&2
        blame "$1" "does not begin as the document says"
    }
}

# What is typed into the session ends with a mark; what was printed since the mark before is its result.
session="" mark=0 shell=""
type_in() {
    mark=$((mark + 1))
    { [ -z "$1" ] || cat "$1"; } >&3
    if [ "$shell" = mesh ]; then
        echo "\"#mark $mark\"" >&3
    else
        echo "IO.puts(\"#mark $mark\"); IEx.dont_display_result()" >&3
    fi
    await grep -q "#mark $mark\"*\$" "$session"
}

# session LINE FILE: an iex or a mesh shell, into which the blocks after it are typed. An earlier session keeps running,
# because the new one inherits the descriptor of its input.
begin_session() {
    session="$out/line$1.stdout"
    read -r shell _ <"$2"
    mkfifo "$out/line$1.typed"
    : >"$session"
    start "$1" "$2" "$out/line$1.typed"
    exec 3>"$out/line$1.typed"
    type_in "" || {
        cat "$session" "$out/line$1.stderr" >&2
        blame "$1" "the session does not begin"
    }
}

# iex LINE FILE EXPECTED: without anything expected it may print what it likes, but no exception.
iex() {
    if [ -z "$session" ] || ! type_in "$2"; then
        blame "$1" "there is no session, or it does not go on"
        return 0
    fi
    sed -n "/#mark $((mark - 1))\"*\$/,/#mark $mark\"*\$/p" "$session" | sed '1d;$d' |
        sed -E ':again; s/^(iex|\.\.\.)\([^)]*\)[0-9]*> //; t again' >"$out/line$1.printed"
    if [ -n "$3" ]; then
        compare "$1" "$3" "$out/line$1.printed"
    else
        grep '^\*\* (' "$out/line$1.printed" && return 1
        return 0
    fi
}

while read -r kind line file expected; do
    program="${file%.*}"
    case "$file" in
    *.cpp) compiler="${CXX:-g++} -std=c++17" ;;
    *) compiler="${CC:-gcc} -std=c11" ;;
    esac
    case "$kind" in
    body | file)
        # shellcheck disable=SC2086 # lists of words
        $compiler $warnings -c "$file" -o "$program.o" "$@" || blame "$line" "does not compile"
        ;;
    program)
        # shellcheck disable=SC2086 # lists of words
        if $compiler -g $warnings "$file" -o "$program" "$@"; then
            run "$line" "$expected" "$program"
        else
            blame "$line" "does not compile"
        fi
        ;;
    sh)
        run "$line" "$expected" sh -eu "$file"
        folder=$(sed -n '$s/^cd //p' "$file")
        cd "${folder:-.}"
        ;;
    sh-until) await again "$line" "$expected" "$file" || run "$line" "$expected" sh -eu "$file" ;;
    background) background "$line" "$file" "$expected" ;;
    session) begin_session "$line" "$file" ;;
    iex) iex "$line" "$file" "$expected" >&2 || blame "$line" "printed something else than the document says" ;;
    iex-until) await iex "$line" "$file" "$expected" || blame "$line" "never printed what the document says" ;;
    from)
        status=0
        grep . "$file" | grep -vxFf "$expected" >&2 || status=$?
        [ "$status" = 1 ] || blame "$line" "is not an excerpt of $expected"
        ;;
    save)
        mkdir -p "$(dirname "$expected")"
        cp "$file" "$expected"
        ;;
    esac </dev/null
done <"$out/list"
echo "$document: $(wc -l <"$out/list") blocks"
exit "$failed"
