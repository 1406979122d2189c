#!/bin/sh
# Writes the manual pages of the `mesh` program into a folder, compressed: mesh.1, and mesh-COMMAND.1 for each command.
#   man.sh FOLDER PROGRAM…    PROGRAM: the program, perhaps behind an emulator
#
# What a command does and its flags are what the program itself says (mesh COMMAND --help), so no page can say something else.
# docs/man/mesh.mdoc is mesh.1, with the list of commands where it says so; docs/man/mesh-COMMAND.mdoc has examples.
# SOURCE_DATE_EPOCH is the date of the pages, if it is set.
set -eu
[ $# -ge 2 ] || {
    echo "usage: man.sh FOLDER PROGRAM..." >&2
    exit 2
}
root=$(cd "$(dirname "$0")/.." && pwd)
out="$1"
shift
LC_ALL=C
export LC_ALL
date=$(date -u -d "@${SOURCE_DATE_EPOCH:-$(date +%s)}" '+%B %-d, %Y')
version=$("$@" --version)
version=${version#mesh }
rm -rf "$out"
mkdir -p "$out"

commands=$("$@" --help | sed -n 's/^  \([a-z-][a-z-]*\)  .*/\1/p')
for command in $commands; do
    examples="$root/docs/man/mesh-$command.mdoc"
    [ -f "$examples" ] || examples=""
    "$@" "$command" --help |
        awk -v DATE="$date" -v VERSION="$version" -v EXAMPLES="$examples" -f "$root/scripts/man.awk" >"$out/mesh-$command.1"
done

for command in $commands; do # as in the pages themselves, so that both say the same
    printf '.It Xr mesh-%s 1\n' "$command"
    sed -n 's/^\.Nd //p' "$out/mesh-$command.1"
done >"$out/commands"
{
    printf '.Dd %s\n.Dt MESH 1\n.Os Mesh %s\n' "$date" "$version"
    sed -e "/^@COMMANDS@\$/{r $out/commands" -e 'd' -e '}' "$root/docs/man/mesh.mdoc"
} >"$out/mesh.1"
rm "$out/commands"
gzip -9n "$out"/*.1
