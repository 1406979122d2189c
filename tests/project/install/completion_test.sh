#!/bin/bash
# Checks that the bash completion offers every command, every flag of every command, and files where a file is expected.
#   completion_test.sh PROGRAM
set -u
program=$(realpath "$1")
cd "$(dirname "$0")/../../.." || exit 1
# shellcheck source=/dev/null
source deploy/bash-completion/mesh

fail() {
    echo "FAIL: $*" >&2
    exit 1
}
# complete_words WORD…: what is offered for the last word, sorted.
complete_words() {
    COMP_WORDS=("$program" "$@")
    COMP_CWORD=$#
    _mesh
    printf '%s\n' "${COMPREPLY[@]}" | LC_ALL=C sort
}
# expect "OFFERED…" WORD…
expect() {
    local wanted=$1 got
    shift
    got=$(complete_words "$@" | xargs)
    [ "$got" = "$wanted" ] || fail "for '$*': offered '$got', not '$wanted'"
}

[ "$(complete -p mesh)" = "complete -o filenames -F _mesh mesh" ] || fail "mesh is not completed"
commands=$("$program" --help | sed -n 's/^  \([a-z-]*\)  .*/\1/p')
expect "$( (echo "$commands"; printf '%s\n' --help --version) | LC_ALL=C sort | xargs)" ""
for command in $commands; do
    flags=$("$program" "$command" --help | sed -n 's/^  \(--[a-z0-9-]*\).*/\1/p'; echo --help)
    expect "$(echo "$flags" | LC_ALL=C sort | xargs)" "$command" --
done
expect "call capabilities cast" ca
expect "--epmd-port" nodes --ep
expect "CMakeLists.txt CMakePresets.json" check-config CM
expect "CMakeLists.txt CMakePresets.json" check CM
expect "--accept" check --acc
expect "CMakeLists.txt CMakePresets.json" run --config CM
expect "debug" run --log-level d
expect "" run --port CM
expect "" nodes CM
expect "" nosuchverb --

# Names are those of a cluster, here of one that is made up.
real=$program
program=$(mktemp)
trap 'rm -f "$program"' EXIT
cat >"$program" <<END
#!/bin/sh
case "\$*" in
"nodes --timeout-ms "*) printf 'NODE KIND\nchat@h c\ngame@h c\n' ;;
"capabilities --timeout-ms "*) printf 'CAPABILITY NODES\nchat 1\nhall 2\n\$(echo) 1\n' ;;
*) exec "$real" "\$@" ;;
esac
END
chmod +x "$program"
expect "game@h" drain g
expect "\$(echo) chat hall" ring ""
expect "chat@h game@h" ring hall ""
expect "hall" call h
expect "" call hall ""
expect "game@h" run --connect g
