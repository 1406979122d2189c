#!/bin/sh
# Tests that snippets.sh compiles, runs and compares a document's code, reports the line of each error, and accepts a
# document without code. The arguments are the compiler flags for mesh.h and the library.
set -eu
snippets="$(cd "$(dirname "$0")/../../.." && pwd)/scripts/docs/snippets.sh"
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT

# check DOCUMENT FLAG…: runs the script on it, with everything it says in $dir/said.
check() {
    document="$1"
    shift
    "$snippets" "$document" "$dir/out" "$@" >"$dir/said" 2>&1
}

fail() {
    echo "$1"
    cat "$dir/said"
    exit 1
}

# refused LINE WORDS FLAG…: the document $dir/bad.md is refused with that line and these words.
refused() {
    line="$1" words="$2"
    shift 2
    check "$dir/bad.md" "$@" && fail "accepted: $words"
    grep -q "^$dir/bad.md:$line:.*$words" "$dir/said" || fail "expected line $line: $words"
}

echo 'Only words, and `code`.' >"$dir/none.md"
check "$dir/none.md" "$@" || fail "no code at all"
grep -q ': 0 blocks' "$dir/said" || fail "expected no blocks"

cat >"$dir/good.md" <<'END'
A body, with names from elsewhere:

<!-- given: int number, const char *text -->
```c
assert(number > 0);
printf("%s %s\n", text, mesh_strerror(number));
```

Declarations:

```c file
#include <mesh.h>
struct state { int n; };
int twice(struct state *s);
int twice(struct state *s)
{
    return 2 * s->n;
}
```

A program:

```c
#include <mesh.h>
#include <stdio.h>

int main(void)
{
    puts(mesh_strerror(MESH_OK));
}
```

Output:

```text
ok
```

The same in C++, a body, a file and a program:

<!-- given: mesh::node_ref node -->
```cpp
std::cout << node.name();
```

```cpp file
#include <mesh.hpp>
int twice(int n) { return 2 * n; }
```

```cpp
#include <iostream>
#include <mesh.hpp>
int main()
{
    std::cout << mesh::value(1).view() << "\n";
}
```

Output:

```text
1
```

<!-- run -->
```sh
echo one
```

Output:

```text
one
```

```sh
exit 1 # not run
```

```text
any text
```
END
check "$dir/good.md" "$@" || fail "a good document"
grep -q ': 7 blocks' "$dir/said" || fail "expected 7 blocks"

# Files, what runs beside the document and ends with it, and what is tried again.
cat >"$dir/beside.md" <<'END'
<!-- file: beside/name -->
```elixir
Ada
```

<!-- background -->
```sh
sh -c 'echo $$ >beside/pid; echo hello $(cat beside/name), and more; exec sleep 100'
```

Output:

```text
hello Ada
```

<!-- until -->
```sh
echo x >>beside/tries
wc -l <beside/tries
```

Output:

```text
3
```

```elixir
iex_is_not_typed_without_a_prompt()
```
END
(cd "$dir" && check "$dir/beside.md") || fail "files and what runs beside"
grep -q ': 3 blocks' "$dir/said" || fail "expected 3 blocks"
kill -0 "$(cat "$dir/beside/pid")" 2>/dev/null && fail "what ran beside has not ended"

# A final cd applies to the later blocks, and an excerpt may omit lines but not change them.
cat >"$dir/excerpt.md" <<'END'
<!-- run -->
```sh
printf 'a\nb\nc\n' >beside/letters
cd beside
```

<!-- from: letters -->
```c
a
c
```
END
(
    cd "$dir"
    check "$dir/excerpt.md" || fail "an excerpt"
    sed 's/^c$/d/' excerpt.md >bad.md
    refused 9 "not an excerpt"
    sed '/^cd /d' excerpt.md >bad.md
    refused 8 "not an excerpt"
)

if command -v iex >/dev/null; then
    cat >"$dir/session.md" <<'END'
<!-- session -->
```sh
iex --dot-iex ""
```

```elixir
iex> {1 + 1,
...>  self()}
{2, #PID<0.1.2>}
iex> IO.puts("a")
a
:ok
```

```elixir
iex> Process.put(:n, 0)
```

<!-- until -->
```elixir
iex> Process.put(:n, Process.get(:n) + 1)
3
```
END
    check "$dir/session.md" || fail "a session"
    { cat "$dir/session.md" && printf '\n```elixir\niex> 1 + 1\n3\n```\n'; } >"$dir/bad.md"
    refused 26 "something else"
    { cat "$dir/session.md" && printf '\n```elixir\niex> raise "x"\n```\n'; } >"$dir/bad.md"
    refused 26 "something else"
fi
printf '```elixir\niex> 1\n1\n```\n' >"$dir/bad.md"
refused 2 "no session"

printf 'x\n\n```c\nint a = 1;\nint b = nothing;\n```\n' >"$dir/bad.md"
refused 5 "undeclared" "$@"
printf '```c\n#include <stdio.h>\nint main(void) { puts("a"); }\n```\n\nOutput:\n\n```text\nb\n```\n' >"$dir/bad.md"
refused 2 "something else" "$@"
printf '```c\nint main(void) { return 3; }\n```\n' >"$dir/bad.md"
refused 2 "ended with status 3" "$@"
printf '```c\nint main(void) { return mesh_no_such(); }\nint mesh_no_such(void);\n```\n' >"$dir/bad.md"
refused 2 "does not compile" "$@"
printf '```cpp\nstd::string text = 1;\n```\n' >"$dir/bad.md"
refused 2 "conversion" "$@"
printf '<!-- run -->\n```sh\nfalse\n```\n' >"$dir/bad.md"
refused 3 "ended with status 1" "$@"
printf '```c\nint a;\n' >"$dir/bad.md"
refused 1 "does not end" "$@"

# document_test.sh also refuses a hazard, in the log of a command or of a node in the background.
snippets="$(dirname "$0")/document_test.sh"
check "$dir/none.md" || fail "no hazard"
for how in run background; do
    printf '<!-- %s -->\n```sh\n%s\n```\n\nOutput:\n\n```text\nok\n```\n' "$how" \
        "sh -c 'printf %s=split_step hazard >&2; echo ok'" >"$dir/bad.md"
    check "$dir/bad.md" && fail "accepted a hazard: $how"
    grep -q 'hazard=split_step' "$dir/said" || fail "expected the hazard: $how"
done
