#!/bin/sh
# Checks the layout of the tree, and the includes and calls of the sources, against the table of parts below.
# - A part includes only itself and the parts that its row names. Within a part, a folder includes only itself and the
#   folders before it. A subfolder that the row does not list counts as its parent.
# - Each folder belongs to the core or is an extension, and a subfolder without a mark counts as its parent. The core
#   includes no extension, apart from the includes in scripts/check/core_includes.txt. That list may only shrink.
# - gateway/ and cli/ reach a node through the public headers. Of the library they include only stateless helpers.
# - Any file may include a public header, so the same order applies to the public functions that a file names, whether
#   directly or through an inline function or macro of include/. The check reads the text, and needs no build.
# - Only the files that choose a store's engine include its headers.
# - include/ includes nothing of src/.
# - The folders without I/O include no header that brings a socket, a thread or the clock; in net/discovery/ and
#   net/distribution/ only the files named *_io do.
# - tests/unit/ mirrors src/. The other top folders have a fixed list of entries, and no folder has too many files.
# Prints FILE:LINE for each violation, and fails if there is one.
#   layers.sh [ROOT]    ROOT holds src/ and include/ (default: this project)
set -eu
cd "${1:-$(dirname "$0")/../..}"

for top in src include tests scripts bench examples; do
    [ ! -d $top ] || find $top \( -name '.*' -o -name '*~' -o -name corpus -o -name __pycache__ \) -prune -o -type f -print
done | LC_ALL=C sort | awk '
    BEGIN {
        part("base", "", "util calendar containers term placement json schema web")
        part("store", "base", ".")
        part("cluster", "base", "shards elixir")
        part("actor", "base store", "loader trace runtime state durable fetch supervisor live inspect")
        part("net", "base actor", "distribution otp discovery remote groups")
        part("node", "base store cluster actor net",
             "core/wire core storage beam assembly dump admin beam_tools transport otp testkit api")
        part("gateway", "", "dashboard http routes websocket ports")
        part("cli", "gateway", "shell os text config client dev templates commands .")
        mark("core", "base cluster/shards actor/runtime actor/state net/distribution net/otp net/discovery net/remote" \
             " node/core node/transport")
        mark("extension", "store cluster/elixir actor/loader actor/trace actor/runtime/reload actor/state/stored" \
             " actor/durable actor/fetch actor/supervisor actor/live actor/inspect net/remote/live net/groups" \
             " node/storage node/beam node/dump node/admin node/beam_tools node/otp node/testkit" \
             " gateway cli")
        mark("wiring", "node/assembly node/api") # joins the two, so the core may not include it either
        read_exceptions("scripts/check/core_includes.txt", 47) # lower the number with the list
        # The headers of mesh_helper_sources (src/CMakeLists.txt), and those that need no source.
        stateless = "^base/(json/.*|web/web_(client|text)|term/(items|key_order|local_buf|nil|reply_form)|util/" \
            "(os/.*|alloc|array|bytes|container_of|defs/.*|durations|hash_table|list|load|minmax|phrases|quote|reason" \
            "|retry_policy|siphash|utf8))\\.h$"
        # Only the program links these. They have no state of a node.
        for_cli = "node/api/epmd_daemon.h actor/loader/module_file.h base/schema/schema.h base/web/web_url.h" \
            " base/util/log/log.h base/util/log/log_queue.h"
        chooses_engine = "^src/store/(store_open|scan|address.*)\\.c$"
        pure = "^src/(base/(term|placement|json|schema)|cluster|net/otp)/"
        io = "^(uv|ares|pthread|threads|semaphore|time|sys/time|sys/timerfd|sys/epoll|sys/eventfd|poll|netdb|ifaddrs" \
            "|sys/socket|sys/un|net/(if|route).*|netinet/.*|arpa/.*|base/util/os/(acceptor|os_clock|os_thread))\\.h$"

        entries["tests"] = "unit/ simulated/ system/ stress/ chaos/ fuzz/ project/ support/"
        entries["scripts"] = "deps.sh build.sh test.sh benchmark.sh progress.sh check/ test/ docs/ package/ demo/"
        entries["bench"] = "README.md runner/ support/ local/ cluster/ durable/ conditions/ gateway/ savina/ " \
            "counts/ width/ neighbours/ baselines/"
        entries["examples"] = "README.md mesh.yml counter/ game/ registry/ plugin/ wordcount/ routing/ bank/ checkout/ chat/" \
            " agent/ billing/ jobs/ support/"
        max_files = 42
    }
    # Declares a part. Among its folders, "." is the top one.
    function part(name, others, folders,    order, n, i) {
        may_include[name] = name " " others
        n = split(folders, order, " ")
        for (i = 1; i <= n; i++)
            level[order[i] == "." ? name : name "/" order[i]] = i
    }
    function mark(kind, folders,    names, i) {
        for (i = split(folders, names, " "); i > 0; i--)
            marks[names[i]] = kind
    }
    # Reads lines of the form FILE HEADER. Each is an error at the end, unless that include was seen.
    function read_exceptions(list, max,    text, count) {
        file = exceptions_file = list
        for (line = 1; (getline text <list) > 0; line++) {
            if (text ~ /^(#|$)/)
                continue
            exceptions[text] = line
            if (++count == max + 1)
                blame("this list may only shrink")
        }
    }
    function has(list, word) {
        return index(" " list " ", " " word " ") > 0
    }
    function blame(why) {
        printf "%s:%d: %s\n", file, line, why
        bad++
    }
    function parent(path) {
        return sub(/\/[^\/]*$/, "", path) ? path : ""
    }
    function first(path) {
        sub(/\/.*$/, "", path)
        return path
    }
    function engine_of(path) {
        return match(path, /^store\/(file|postgres|memory)\//) ? substr(path, 1, RLENGTH) : ""
    }
    # Returns the listed folder of a path below src/, or "".
    function folder_of(path,    at) {
        for (at = parent(path); at != "" && !(at in level); at = parent(at))
            ;
        return at == first(path) && at != parent(path) && engine_of(path) == "" ? "" : at
    }
    function mark_of(path) {
        while (path != "" && !(path in marks))
            path = parent(path)
        return path == "" ? "" : marks[path]
    }
    function check_include(path, name, quoted,    from, to) {
        from = folder_of(path)
        to = folder_of(name)
        if (name ~ /(^|\/)\.\.?\//)
            blame(name ": write includes from src/, without dots")
        else if (to == "" && quoted && name ~ /\// && first(name) != "mesh")
            blame(name " is in no part")
        else if (name ~ io && file ~ pure)
            blame(from " has no sockets, threads or clock, but includes " name)
        else if (name ~ io && from ~ /^net\/(discovery|distribution)$/ && file !~ /_io\.[ch]$/)
            blame("only files of " from " that are named *_io include " name)
        else if (to == "")
            return # a public header, one of the same folder, or one of the system
        else if (first(file) == "include")
            blame("a public header includes " name)
        else if (mark_of(path) == "core" && mark_of(name) != "core" && (path " " name) in exceptions)
            seen[path " " name] = 1
        else if (first(from) == "cli" && has(for_cli, name))
            return
        else if (!has(may_include[first(from)], first(to)) && name !~ stateless)
            blame(first(from) " may not include " name)
        else if (first(to) == first(from) && level[to] > level[from])
            blame(from " includes " name ", which is above it")
        else if (engine_of(name) != "" && engine_of(name) != engine_of(path) && file !~ chooses_engine)
            blame(name " is private to its engine")
        else if (mark_of(path) == "core" && mark_of(name) != "core")
            blame("the core may not include " name ", which is outside it")
    }
    # Returns a line without its comments, strings and characters. in_comment carries a comment over to the next line.
    function code_of(text,    code) {
        if (in_comment)
            text = "/*" text
        for (code = ""; match(text, /\/[*\/]|["\047]/); code = code " ") {
            code = code substr(text, 1, RSTART - 1)
            text = substr(text, RSTART)
            if (text ~ /^\/\*/)
                text = (in_comment = !match(text, /\*\//)) ? "" : substr(text, RSTART + 2)
            else if (!sub(/^("([^"\\]|\\.)*"|\047([^\047\\]|\\.)*\047)/, "", text))
                text = ""
        }
        return code text
    }
    # Records the public functions that a line defines or names. As the sources are formatted, a definition begins in
    # the first column, and so does the brace that opens its body.
    function note_calls(code,    name, is_macro) {
        if (code ~ /^[A-Za-z_#]/) {
            name = match(" " code, /[ *](mesh|MESH)_[A-Za-z0-9_]+\(/) ? substr(code, RSTART, RLENGTH - 2) : ""
            is_macro = code ~ /^# *define/
            if (code !~ /^#/ || is_macro)
                current = name
            if (is_macro && name == "" && match(code, /(mesh|MESH)_[A-Za-z0-9_]+/))
                current = substr(code, RSTART, RLENGTH)
        } else if (code ~ /^[{]/ && current != "" && file ~ /^src\/.*\.c$/) {
            definer[current] = substr(file, 5)
        }
        for (; match(code, /[A-Za-z0-9_]*(mesh|MESH)_[A-Za-z0-9_]+/); code = substr(code, RSTART + RLENGTH)) {
            name = substr(code, RSTART, RLENGTH)
            if (file ~ /^include/ && current != "" && name != current)
                expands[current] = expands[current] " " name
            else if (file ~ /^src/ && !((file, name) in first_use))
                first_use[file, name] = line
        }
    }
    function may_call(path, callee,    from, to) {
        from = folder_of(path)
        to = folder_of(callee)
        if (mark_of(path) == "core" && mark_of(callee) != "core")
            return 0
        if (first(from) == first(to))
            return level[to] <= level[from]
        return has(may_include[first(from)], first(to)) || (from ~ /^(gateway|cli)/ && to !~ /^(gateway|cli)/)
    }
    # Returns a function that `path` may not call although `name` is or expands to it, or "".
    function forbidden_by(path, name, visited,    names, i, found) {
        if (name in definer)
            return may_call(path, definer[name]) ? "" : name
        if (name in visited || !(name in expands))
            return ""
        visited[name] = 1
        for (i = split(expands[name], names, " "); i > 0 && found == ""; i--)
            found = forbidden_by(path, names[i], visited)
        return found
    }
    function check_calls(    use, pair, visited, name) {
        for (use in first_use) {
            split(use, pair, SUBSEP)
            split("", visited)
            file = pair[1]
            line = first_use[use]
            if ((name = forbidden_by(substr(file, 5), pair[2], visited)) != "")
                blame(folder_of(substr(file, 5)) " may not call " name ", which " definer[name] " defines")
        }
    }
    function check_source(path,    text, quoted) {
        current = ""
        for (line = 1; (getline text <file) > 0; line++) {
            if (file ~ /\.[ch]$/ && (in_comment || text ~ /mesh_|MESH_|\/\*|^[^ ]/))
                note_calls(code_of(text))
            if (text !~ /^[ \t]*#[ \t]*include[ \t]*[<"]/)
                continue
            quoted = text ~ /include[ \t]*"/
            sub(/^[^<"]*[<"]/, "", text)
            sub(/[>"].*$/, "", text)
            check_include(path, text, quoted)
        }
        close(file)
    }
    {
        file = $0
        line = 1
        top = first(file)
        path = substr(file, length(top) + 2)
        is_source = file ~ /\.([ch]|cc|[ch]pp)$/
        if (++files[parent(file)] == max_files + 1 && parent(file) != "include/mesh") # released headers cannot move
            blame(parent(file) " has more than " max_files " files: split it by subject")
        if (top in entries && path != "CMakeLists.txt" && !has(entries[top], first(path) (path ~ /\// ? "/" : "")))
            blame(top "/ has only " entries[top])
        else if (is_source && (top == "src" || (top == "tests" && sub(/^unit\//, "", path))) && folder_of(path) == "")
            blame(parent(file) " is no folder of a part: see the table in scripts/check/layers.sh")
        else if (is_source && top == "src" && mark_of(path) == "")
            blame(parent(file) " is neither core nor extension: mark it in scripts/check/layers.sh")
        else if (is_source && (top == "src" || top == "include"))
            check_source(path)
    }
    END {
        check_calls()
        file = exceptions_file
        for (entry in exceptions) {
            line = exceptions[entry]
            if (!(entry in seen))
                blame("the core no longer has this include: delete the line")
        }
        exit bad > 0
    }
'
