#!/bin/sh
# Follows a guide from start to end in a private folder: runs every command that the reader types, and compares the
# output.
#   guide_test.sh DOCUMENT FOLDER TREE BUILD [FLAG…]
# The flags go to the compiler, for code blocks that the reader does not save as files. The setup differs from a
# reader's: PATH, MESH and pkg-config point to the build; epmd and the port of gossip are private, as is PostgreSQL for
# a guide that creates a database; C++ is not optimised, to save time; and Elixir Mesh is emulated (elixir/mix).
# Nodes check their handlers, and must log no hazard.
# Exits with 77 (skipped) if the guide needs Elixir or PostgreSQL and it is not installed.
set -eu
document="$1" folder="$2" tree="$3" build="$4"
shift 4
! grep -q '^iex> ' "$document" || command -v iex >/dev/null || {
    echo "skipped: there is no iex"
    exit 77
}
database=$(sed -n 's/^sudo -u postgres createdb .* //p' "$document")
server=""
for bin in /usr/lib/postgresql/*/bin; do
    [ ! -x "$bin/initdb" ] || server="$bin"
done
[ -z "$database" ] || [ -n "$server" ] || {
    echo "skipped: there is no PostgreSQL"
    exit 77
}

# postgres PROGRAM ARGUMENT…: the server's programs refuse to run as root.
postgres() (
    cd "$PGHOST"
    set -- env PATH="$server:$PATH" "$@"
    if [ "$(id -u)" = 0 ]; then runuser -u postgres -- "$@"; else "$@"; fi
)

finish() {
    if [ -n "$database" ]; then
        postgres pg_ctl -D data -m immediate -s stop || true
        rm -rf "$PGHOST"
    fi
    kill "$epmd"
    wait "$epmd"
}

rm -rf "$folder"
mkdir -p "$folder/work"
cd "$folder/work"
printf 'Name: mesh\nDescription: Mesh\nVersion: 0\nCflags: -I%s/include\nLibs: -L%s -lmesh\n' "$tree" "$build" \
    >../mesh.pc
printf 'Name: mesh-gateway\nDescription: Mesh\nVersion: 0\nRequires: mesh\nLibs: -L%s -lmesh-gateway\n' "$build" \
    >../mesh-gateway.pc
PATH="$tree/tests/project/checks/elixir:$build:$PATH"
PKG_CONFIG_PATH="$folder"
LD_LIBRARY_PATH="$build"
MESH="$tree"
MESH_BUILD="$build"
HOME="$folder"
ERL_EPMD_PORT=$("$tree/tests/support/free_ports.pl" 1 $$)
ERL_EPMD_ADDRESS=127.0.0.1
no_proxy=127.0.0.1
export no_proxy PATH PKG_CONFIG_PATH LD_LIBRARY_PATH MESH MESH_BUILD HOME ERL_EPMD_PORT ERL_EPMD_ADDRESS
if grep -q '^mesh .* --gossip ' "$document"; then # epmd's number is still free for UDP
    sed -e "/^mesh .* --gossip /s/\$/ --gossip-port $ERL_EPMD_PORT/" \
        -e "s/mesh_gossip_options .* = {/&.port = $ERL_EPMD_PORT, /" "$document" >"$folder/${document##*/}"
    document="$folder/${document##*/}"
fi
# A precompiled header pays off only after several builds. With its OUT, make reuses the objects of mesh dev.
export CXXFLAGS=-O0 MAKEFLAGS='PRECOMPILED= OUT=.mesh/build'
mesh epmd >../epmd.log 2>&1 &
epmd=$!
[ -z "$database" ] || PGHOST=$(mktemp -d)
trap finish EXIT
trap 'exit 1' INT TERM
if [ -n "$database" ]; then
    export PGHOST PGUSER=mesh
    [ "$(id -u)" != 0 ] || chown postgres "$PGHOST"
    postgres initdb -D data -A trust -U mesh --no-sync >/dev/null
    postgres pg_ctl -D data -l log -s -w -o "-k $PGHOST -c listen_addresses=''" start
    postgres createdb "$database"
fi
MESH_CHECK_HANDLERS=true "$tree/tests/project/checks/document_test.sh" "$document" "$folder/blocks" "$@"
if grep -rIE 'hazard(=|":)' .; then # in a log that the guide has redirected
    exit 1
fi
# No edit that a guide makes under mesh dev may harm the saved data.
if grep -rE '^mesh dev: (orphans data|unreadable|misreads):' "$folder/blocks" --include='*.stdout'; then
    exit 1
fi
