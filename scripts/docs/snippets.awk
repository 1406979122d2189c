# Extracts the code from one Markdown document into the folder OUT, one file per block with its expected output next to
# it: each ```c and ```cpp block, each runnable ```sh block, and the input of each ```elixir block with prompts. Prints
# one line per block:
#   KIND LINE FILE [EXPECTED]
# KIND is body, file or program (C and C++); sh, sh-until, background or session (shell); iex or iex-until (Elixir); or
# save or from, for a block that is saved as, or is an excerpt of, the file given as EXPECTED.
# The rules are in CONTRIBUTING.md, "Code in the documents".
BEGIN {
    includes["c"] = "#include <assert.h>\n#include <stdio.h>\n#include <string.h>\n\n#include <mesh_test.h>"
    includes["cpp"] = "#include <cassert>\n#include <iostream>\n#include <string>\n\n#include <mesh_test.hpp>"
    forget()
}

function start(kind_of_block, language_of_block)
{
    kind = kind_of_block
    language = language_of_block
    first = NR + 1
    text = ""
}

# Puts what is typed in a block with prompts into a file, and what should come of it into another.
function finish_session(    name, lines, n, i, printed)
{
    name = OUT "/line" first ".iex"
    n = split(text, lines, "\n")
    for (i = 1; i < n; i++)
        if (sub(/^(iex|mesh|\.\.\.)> ?/, "", lines[i]))
            print lines[i] >name
        else
            printed = printed lines[i] "\n"
    close(name)
    if (printed != "") {
        printf "%s", printed >(name ".expected")
        close(name ".expected")
        name = name " " name ".expected"
    }
    print (until ? "iex-until " : "iex ") first " " name
}

function finish(    name, extension)
{
    if (last != "" && kind != "output") {
        print last
        last = ""
    }
    if (save != "") {
        name = OUT "/line" first ".saved"
        printf "%s", text >name
        close(name)
        print saved_kind " " first " " name " " save
    } else if (kind == "elixir" && text ~ /^(iex|mesh)> /) {
        finish_session()
    } else if (kind == "code" || kind == "file" || kind == "sh") {
        if (kind == "code")
            kind = text ~ /(^|\n)int main\(/ ? "program" : "body"
        extension = "." (kind == "sh" ? "sh" : language)
        if (kind == "sh")
            kind = until ? "sh-until" : run
        name = OUT "/line" first extension
        if (kind == "body")
            printf "%s\nvoid snippet(%s);\nvoid snippet(%s)\n{\n#line %d \"%s\"\n%s}\n", includes[language], given,
                given, first, FILENAME, text >name
        else if (extension == ".sh")
            printf "%s", text >name
        else
            printf "#line %d \"%s\"\n%s", first, FILENAME, text >name
        close(name)
        last = kind " " first " " name
    } else if (kind == "output" && last != "") {
        name = last
        sub(/^.* /, "", name)
        printf "%s", text >(name ".expected")
        close(name ".expected")
        print last " " name ".expected"
        last = ""
    }
    kind = ""
    before = ""
    forget()
}

# What was said of the block that follows.
function forget()
{
    given = "void"
    run = save = ""
    until = 0
}

kind != "" && /^```[ \t]*$/ { finish(); next }
kind != "" { text = text $0 "\n"; next }
/^```c(pp)?$/ { start("code", substr($0, 4)); next }
/^```c(pp)? file$/ { start("file", substr($1, 4)); next }
/^```sh$/ { start(run != "" || until ? "sh" : "other"); next }
/^```elixir$/ { start("elixir"); next }
/^```text$/ { start(before == "Output:" ? "output" : "other"); next }
/^```/ { start("other"); next }
/^<!-- run -->$/ { run = "sh"; next }
/^<!-- (background|session) -->$/ { run = $2; next }
/^<!-- until -->$/ { until = 1; next }
/^<!-- (file|from): [^ ]+ -->$/ {
    saved_kind = $2 == "file:" ? "save" : "from"
    save = $3
    next
}
/^<!-- given: .* -->$/ {
    given = $0
    sub(/^<!-- given: /, "", given)
    sub(/ -->$/, "", given)
    next
}
!/^[ \t]*$/ { before = $0; forget() }
END {
    if (kind != "") {
        printf "%s:%d: this block does not end\n", FILENAME, first - 1 >"/dev/stderr"
        exit 1
    }
    if (last != "")
        print last
}
