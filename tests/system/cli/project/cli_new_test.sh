#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the files that mesh new creates and the input that it rejects. With TREE and BUILD, also builds and tests them.
#   cli_new_test.sh MESH [TREE BUILD]
. "$(dirname "$0")/../../../support/lib.sh"
tree="${2:-}" build="${3:-}"
cd "$dir" || exit
unset MESH MAKEFLAGS CFLAGS CXXFLAGS

# refused WORDS ERROR: as a command line that is invalid; nothing is written.
refused() {
    error="$1"
    shift
    run 2 "$program" new "$@"
    [ ! -s out ] || fail "output of a refused command: $*"
    has_error "$error"
    [ "$(ls -A)" = "$(printf 'err\nout')" ] || fail "something was written: $*"
}
refused '^mesh new: expected a name$'
for name in Pricer 1st _x a-b a.b a/b ../a . '' 'a b' "$(printf '%049d' 0 | tr 0 a)"; do
    refused '^mesh new: expected a name of 1 to 48 lower-case letters, .* got "' "$name"
done
refused '^mesh new: expected one name, got "b"$' a b
refused '^mesh new: --elixir: expected a value$' a --elixir
refused '^mesh new: --elixir: given twice$' a --elixir A --elixir B
for module in '' my_app my.App MyApp. .MyApp MyApp..Pricer 'My App' Elixir.MyApp 'A"' "$(printf '%0201d' 0 | tr 0 A)"; do
    refused '^mesh new: expected an Elixir module name such as MyApp.Pricer after --elixir, got "' a --elixir "$module"
done
refused '^mesh new: --cpp: takes no value$' a --cpp=yes
refused '^mesh new: unknown flag "--elixer"; did you mean --elixir\?$' a --elixer A

# What is there stays as it is.
mkdir there
run 1 "$program" new there
has_error '^mesh new: there: File exists; nothing was written$'
[ -z "$(ls -A there)" ] || fail "a folder that was there has files"
rmdir there

# What can be written in part only is taken back: no file may be larger than the smallest unit, and a signal says no more.
(
    trap '' XFSZ
    ulimit -f 2
    "$program" new cut >out 2>err
) && fail "it was written beyond the limit"
has_error '^mesh new: cut/cut\.c: File too large; nothing was written$'
[ ! -e cut ] || fail "a part of it is there"
(
    trap '' XFSZ
    ulimit -f 8
    "$program" new cut --live >out 2>err
) && fail "it was written beyond the limit"
has_error '^mesh new: cut/page/live\.js: File too large; nothing was written$'
[ ! -e cut ] || fail "a part of it is there"

# written NAME MODULE FLAGS…: its files, with the names in them.
written() {
    name="$1" module="$2"
    shift 2
    run 0 "$program" new "$name" "$@"
    has_line "$name/$name.c"
    has_line "The module is $module. Try it: make -C $name test"
    [ "$(cd "$name" && echo .[!.]* ./*)" = \
        ".dockerignore .gitignore ./Dockerfile ./Makefile ./README.md ./image.yml ./mesh.yml ./${name}.c ./${name}_test.c" ] ||
        fail "other files than these: $(ls -A "$name")"
    ! grep -rn '@[A-Z]' "$name" || fail "a name was left out"
    grep -qF "MESH_METHODS(product, \"$module\"" "$name/$name.c" || fail "the module has another name"
}
written price_list2 PriceList2
! grep -q Elixir price_list2/README.md || fail "Elixir in the README of one who did not ask"
written pricer MyApp.Pricer --elixir MyApp.Pricer
grep -qF '%Mesh.Request{module: MyApp.Pricer, id: sku, payload: payload, capability: :pricer}' pricer/README.md ||
    fail "the README has no request"
run 0 "$program" new typed --cpp --elixir MyApp.Typed
[ "$(cd typed && echo ./*)" = "./Dockerfile ./Makefile ./README.md ./image.yml ./mesh.yml ./typed.cpp ./typed_test.cpp" ] ||
    fail "files: $(ls -A typed)"
! grep -rn '@[A-Z]' typed || fail "a name was left out"
run 0 "$program" new votes --live
has_line "The module is Votes. Try it: cd votes && mesh dev"
run 0 "$program" new likes --live --cpp
[ "$(cd likes && echo ./*.* page/*)" = \
    "./README.md ./image.yml ./likes.cpp ./likes_test.cpp ./mesh.yml page/index.html page/live.js page/phoenix.js page/style.css" ] ||
    fail "files: $(ls -AR likes)"
! grep -rn '@[A-Z]' votes likes || fail "a name was left out"
run 0 "$program" new rooms --cmake
[ "$(cd rooms && echo ./*)" = "./CMakeLists.txt ./Dockerfile ./README.md ./image.yml ./mesh.yml ./rooms.c ./rooms_test.c" ] ||
    fail "files: $(ls -A rooms)"
! grep -rnE '@[A-Z]|\<make\>|Makefile' rooms || fail "a name was left out, or a CMake project mentions make"
[ -n "$tree" ] || exit 0

# The C++ project passes too, and its module shares no variable with other modules.
run 0 make -C typed test MESH="$tree" MESH_BUILD="$build" \
    CXXFLAGS="-Wall -Wextra -Wconversion -Wshadow $("$tree/scripts/check/tested.sh" --werror)"
has '^MyApp.Typed: all tests passed$'
[ ! -s err ] || fail "the compiler or the test complains"
run 0 nm -D --defined-only typed/typed.so
has ' mesh_plugin_actors$'
! grep -E ' u |product' out || fail "the module exports its own symbols"

run 0 make -C likes likes_test MESH="$tree" MESH_BUILD="$build" \
    CXXFLAGS="-Wall -Wextra -Wconversion -Wshadow $("$tree/scripts/check/tested.sh" --werror)"
run 0 likes/likes_test
has '^Likes: all tests passed$'

# The C projects build without a warning, and pass.
run 0 "$program" new load_test # its module is named like a test
for name in price_list2 pricer votes load_test; do
    run 0 make -C "$name" test MESH="$tree" MESH_BUILD="$build" \
        CFLAGS="-Wall -Wextra -Wconversion -Wshadow $("$tree/scripts/check/tested.sh" --werror)"
    has ': all tests passed$'
    [ ! -s err ] || fail "the compiler or the test complains"
done
# A node warns when it creates a store at a relative path.
run 0 make -s -C votes run MESH="$tree" MESH_PROGRAM=echo
has ' --store /.*/votes/run\.db '
# A project also builds with a library that pkg-config knows.
printf 'Name: mesh\nDescription: Mesh\nVersion: 0\nCflags: -I%s/include\nLibs: -L%s -lmesh\n' "$tree" "$build" >mesh.pc
run 0 make -C price_list2 clean
run 0 env PKG_CONFIG_PATH="$dir" LD_LIBRARY_PATH="$build" make -C price_list2 test
has ': all tests passed$'
# found NAME EDIT ERROR: the test of a project fails after sed has made this edit in its module.
found() {
    cp "$1/$1.c" intact.c
    sed -i "$2" "$1/$1.c"
    ! cmp -s intact.c "$1/$1.c" || fail "this edit changes nothing: $2"
    run 2 make -C "$1" test MESH="$tree" MESH_BUILD="$build" OPTIMIZE=-O0
    has_error "$3"
    cp intact.c "$1/$1.c"
}
found pricer 's/{6, 570}/{6, 571}/' 'check failed: .*== 6700'
found pricer 's/^MESH_ACTOR(product/&, .durable = false/' 'check failed: .*== 30'
found pricer 's/, quotes);/);/' 'has an unlisted member'
found votes 's/^MESH_ACTOR(counter/&, .durable = false/' 'check failed: .*total == 2'
found votes 's/total, last);/total);/' 'has an unlisted member'
run 0 make -C pricer clean
[ ! -e pricer/pricer.so ] || fail "clean leaves pricer.so"
PKG_CONFIG_LIBDIR=/nowhere PKG_CONFIG_PATH='' run 2 make -C pricer
has_error 'Mesh is not installed: .*make MESH=/path/to/mesh.*PKG_CONFIG_PATH'

# What Elixir is told is Elixir.
if command -v elixir >/dev/null; then
    sed -n '/^```elixir$/,/^```$/p' pricer/README.md | sed '/^```/d' >client.exs
    run 0 elixir -e 'defmodule Mesh.Request, do: defstruct [:module, :id, :payload, :capability]
        defmodule(Mesh, do: (def call(r), do: {:ok, self(), r}; def cast(_), do: :ok))
        {:__block__, _, [client | _]} = Code.string_to_quoted!(File.read!("client.exs"))
        Code.eval_quoted(client)
        {:ok, %{module: MyApp.Pricer, payload: {:quote, 3}}} = MyApp.PricerClient.price("sku_1", 3)
        :ok = MyApp.PricerClient.set_price("sku_1", 250)'
fi
