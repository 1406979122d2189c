# Checks the links in Markdown documents: awk -f links.awk FILE…, from the root of the repository. A linked file must
# exist, and a linked heading must exist in one of the given documents. Prints each broken link, and fails if there is
# one. Code blocks and web links are not checked. With -v anchors=1 it prints a link to each heading instead.
FNR == 1 { code = 0 }
/^```/ { code = !code; next }
code || /^    / { next }

# Explicit anchors, of which a line may have several.
{
    for (rest = $0; match(rest, /<a id="[^"]*"|\{ #[^ ]* \}/); rest = substr(rest, RSTART + RLENGTH)) {
        place = substr(rest, RSTART, RLENGTH)
        gsub(/^<a id="|"$|^\{ #| \}$/, "", place)
        heading[FILENAME, place] = 1
    }
}

/^#+ / {
    slug = tolower($0)
    sub(/^#+ +/, "", slug)
    gsub(/[^a-z0-9_ \200-\377-]/, "", slug)
    gsub(/ /, "-", slug)
    n = seen[FILENAME, slug]++
    heading[FILENAME, slug (n ? "-" n : "")] = 1
}

{
    gsub(/`[^`]*`/, "")
    while (match($0, /\]\([^() ]+\)/)) {
        links++
        from[links] = FILENAME
        line[links] = FNR
        to[links] = substr($0, RSTART + 2, RLENGTH - 3)
        $0 = substr($0, RSTART + RLENGTH)
    }
}

# The path that a link in a document leads to, from the root.
function resolve(origin, path)
{
    sub(/[^\/]*$/, "", origin)
    path = origin path
    while (sub(/[^\/]+\/\.\.\//, "", path))
        ;
    return path
}

function exists(path)
{
    if (!(path in known))
        known[path] = system("test -e '" path "'") == 0
    return known[path]
}

END {
    if (anchors) {
        for (place in heading) {
            sub(SUBSEP, "#", place)
            print "[released](" place ")"
        }
        exit
    }
    for (i = 1; i <= links; i++) {
        if (to[i] ~ /^[a-z]+:/)
            continue
        split(to[i], part, "#")
        path = part[1] == "" ? from[i] : resolve(from[i], part[1])
        if (!exists(path))
            problem = "there is no " path
        else if (part[2] != "" && !((path, part[2]) in heading))
            problem = path " has no heading #" part[2]
        else
            continue
        print from[i] ":" line[i] ": " problem
        failed = 1
    }
    print links " links"
    exit failed
}
