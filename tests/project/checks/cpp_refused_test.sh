#!/bin/sh
# Checks that g++ and clang++ reject misuse of mesh.hpp with a helpful message, and accept the corrected code.
set -eu
include="$(cd "$(dirname "$0")/../../.." && pwd)/include"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# What stands before all code: each compiler reads it once, and keeps it where it finds it again.
printf '#include <mesh.hpp>\n' >"$dir/before.hpp"
read_before() {
    case "$compiler" in
    clang*) read="$dir/before.hpp.pch" more=-fpch-instantiate-templates ;;
    *) read="$dir/before.hpp.gch" more="" ;;
    esac
    "$compiler" -std=c++17 -I"$include" ${more:+"$more"} -x c++-header "$dir/before.hpp" -o "$read"
}
# Compiles standard input behind mesh.hpp.
compile() {
    cat >"$dir/code.cpp"
    "$compiler" -std=c++17 -fsyntax-only -I"$include" -include "$dir/before.hpp" "$dir/code.cpp" 2>"$dir/said"
}
accepted() {
    compile || { echo "$compiler refuses: $(cat "$dir/code.cpp" "$dir/said")" && exit 1; }
}
# refused WORDS: with these words in what the compiler says.
refused() {
    ! compile || { echo "$compiler accepts: $(cat "$dir/code.cpp")" && exit 1; }
    grep -q "$1" "$dir/said" || { echo "$compiler does not say '$1': $(cat "$dir/code.cpp" "$dir/said")" && exit 1; }
}
# names WORDS…: refused in a screenful, with each of these in the first 15 lines. The source lines that gcc 14 quotes
# for each step of an instantiation are not counted, since no library can avoid them.
names() {
    refused .
    awk '!/^ *[0-9]* \|/ { step = /required from/; print; next } !step' "$dir/said" >"$dir/counted"
    for words in "$@"; do
        head -15 "$dir/counted" | grep -q "$words" || { echo "$compiler does not name '$words': $(cat "$dir/said")" && exit 1; }
    done
    [ "$(wc -l <"$dir/counted")" -le 40 ] || { echo "$compiler says too much: $(cat "$dir/said")" && exit 1; }
}
# actor MEMBERS FIELDS METHODS STATEMENT: a typed class with more members, and a use of its reference `ada`.
actor() {
    cat <<END
struct item { int qty; };
MESH_FIELDS(item, qty);
struct handle {};
struct cart { std::vector<item> items; int add(item); void resize(int); long secret(); $1 };
MESH_FIELDS(cart, items$2);
MESH_METHODS(cart, add, resize$3);
void use(mesh::node_ref node, const mesh::actor<cart> &ada) {
    $4;
}
END
}
# Prints each misuse of MESH_SAVED_AS.
wrong_saved_names() {
    cat <<END
enum class e { a, b }; MESH_VALUES(e, a, b); MESH_SAVED_AS(e, b, a); MESH_SAVED_AS(e, misspelled, c);
struct s { void f(); void g(); }; MESH_METHODS(s, f, g); MESH_SAVED_AS(s, g, f);
using v = std::variant<bool, int, long>; MESH_SAVED_AS(v, (bool), 2); MESH_SAVED_AS(v, (float), x);
using w = std::variant<int>; MESH_SAVED_AS(w, (0), 01);
namespace elsewhere { MESH_SAVED_AS(v, (int), y); }
mesh::value all[] = {e::a, v(), w(), mesh::message_for(&s::f)};
END
}
# module MEMBERS: the module of a class with these members.
module() {
    echo "struct m { $1 }; mesh::module<m> module(\"M\");"
}

for compiler in g++ clang++; do
    read_before
    # All that is right in one, since each run reads the whole library.
    accepted <<'END'
struct m {
    mesh::reply handle_call(mesh::process &, const mesh::term &) { return 1; }
    static void handle_cast(mesh::process &, mesh_term) {}
};
mesh::module<m> module("M");
int count(mesh::node_ref node, const mesh::address &to) { return node.call<int>(to, std::vector<int>{1}); }
std::error_code code = MESH_EBUSY;
END
    module 'void handle_cast(mesh::term) {}' | refused 'handle_cast takes'
    module 'void handle_call(mesh::process &, mesh::from, mesh::term) {}' | refused 'handle_call takes'
    module 'std::wstring handle_call(mesh::process &, mesh::term) { return {}; }' | refused 'handle_call returns'
    module 'int snapshot(mesh::process &) { return 1; }' | refused 'snapshot is const'
    module 'private: void init(mesh::process &, mesh::term) {}' | refused 'init takes'
    module 'alignas(64) int line;' | refused 'aligned as by malloc'
    module 'explicit m(int) {}' | refused 'needs a default constructor'
    echo 'auto f(mesh::node_ref n, const mesh::address &a) { return n.call<std::string_view>(a, 1); }' |
        refused 'ask for an R without views'
    echo 'mesh::from f(const mesh::from &from) { return from; }' | refused 'deleted'
    echo 'mesh::value f() { return std::wstring(); }' | refused 'conver'

    actor '' '' '' 'ada.call(&cart::add, "tea")' | names cart::add 'wrong_argument<item'
    actor '' '' '' 'ada.cast(&cart::resize, 2.5)' | names cart::resize 'wrong_argument<int, double>'
    actor '' '' '' 'ada.call(&cart::add)' | names cart::add 'wrong_number_of_arguments<1, 0>'
    actor '' '' '' 'ada.call(&cart::totl)' | names totl
    actor '' '' '' 'ada.call(&cart::secret)' | names cart::secret not_listed_in_MESH_METHODS
    actor '' '' ', totl' '' | names totl
    actor 'void ship(std::optional<int>);' '' ', ship' 'ada.call(&cart::ship, 2.5)' | names cart::ship wrong_argument
    actor 'private: static void upgrade_fields(mesh::rest &);' '' '' 'node.add<cart>("Cart")' |
        refused 'public: static void'
    [ $compiler = g++ ] || actor 'int take(item);' '' '' 'ada.call(&cart::take, item{})' | names cart::take 'not listed'
    wrong_saved_names | refused 'two values have the same saved name'
    for words in 'two methods have the same' 'two alternatives have the same' 'no such alternative' \
        'in the namespace of an alternative' 'no leading zero' misspelled; do
        grep -q "error.*$words" "$dir/said" || { echo "$compiler does not say '$words': $(cat "$dir/said")" && exit 1; }
    done
    for when in 'std::chrono::seconds(1)' 'mesh::cron("@daily")'; do
        actor '' '' '' "mesh::process self(nullptr); self.remind($when, &cart::resize, 1)" |
            names 'a reminder with arguments needs a name'
    done
    actor 'std::vector<handle> files;' ', files' '' '' | names cart::files 'has no mesh::codec'
    actor 'void open(handle);' '' ', open' 'node.add<cart>("Cart")' | names cart::open 'has no mesh::codec'
    actor 'mesh::http::reply a(mesh::http::request), b(mesh::http::request); void c(mesh::http::request);
        void award(int, const mesh::client &);' '' \
        ', a, b, c, award' 'node.add<cart>("Cart")' | refused 'error.*the method of a hook returns'
    grep -q 'error.*any client may invoke it' "$dir/said" || { echo "$compiler does not explain a late client" && exit 1; }
    grep -q 'error.*only one listed method' "$dir/said" || { echo "$compiler accepts two hooks" && exit 1; }
done
