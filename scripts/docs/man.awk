# Writes the manual page of one command, in mdoc(7), from its --help on standard input:
#
#   usage: mesh COMMAND WORDS
#
#   SUMMARY.
#
#   Paragraphs, and flags in lines of their own:
#     --flag VALUE   text, which may go on in the next lines, far enough to the right
#
#   A heading, directly above more flags:
#     --flag VALUE   text
#
# Variables: DATE, VERSION, and EXAMPLES: a file in mdoc that goes near the end ("": none).

# Text as mdoc takes it: typed dashes stay dashes, no line begins a request.
function plain(s) {
    gsub(/\\/, "\\e", s)
    gsub(/-/, "\\-", s)
    sub(/^['.]/, "\\\\\\&&", s)
    return s
}

# What an argument is called; alone, brackets and commas would be punctuation to mdoc.
function argument(s) {
    s = plain(s)
    gsub(/[][,|]/, "\\\\\\&&", s)
    return s
}

# Prints the text that has come together, a sentence a line, as mdoc wants it.
function flush_text() {
    if (paragraph)
        print ".Pp"
    paragraph = 0
    while (match(text, /[.:] [A-Z]/)) {
        print plain(substr(text, 1, RSTART))
        text = substr(text, RSTART + 2)
    }
    if (text != "")
        print plain(text)
    text = ""
}

function add(s) {
    sub(/^ +/, "", s)
    text = text == "" ? s : text " " s
}

function end_list() {
    if (listing)
        print ".El"
    listing = 0
}

function begin_entry(line,    at, flag, value) {
    flush_text()
    if (!listing)
        print ".Bl -tag -width Ds"
    listing = 1
    at = match(line, /[^ ]  +[^ ]/) # where the text begins, unless it is in the next line
    flag = at ? substr(line, 1, RSTART) : line
    add(at ? substr(line, RSTART + RLENGTH - 1) : "")
    at = index(flag, " ")
    value = at ? " Ar " argument(substr(flag, at + 1)) : ""
    printf ".It Fl Fl %s%s\n", plain(at ? substr(flag, 3, at - 3) : substr(flag, 3)), value
}

NR == 1 {
    command = $3
    at = index($0, command) + length(command) + 1
    usage = substr($0, at)
    next
}
NR == 3 {
    summary = tolower(substr($0, 1, 1)) substr($0, 2)
    sub(/\.$/, "", summary)
    printf ".Dd %s\n.Dt MESH-%s 1\n.Os Mesh %s\n", DATE, toupper(command), VERSION
    printf ".Sh NAME\n.Nm mesh-%s\n.Nd %s\n", command, plain(summary)
    printf ".Sh SYNOPSIS\n.Nm mesh %s\n%s", command, usage == "" ? "" : ".Ar " argument(usage) "\n"
    print ".Sh DESCRIPTION"
    next
}
NR < 5 { next }
/^  --/ && !listing && text == last && sub(/:$/, "", text) {
    print ".Ss " plain(text)
    text = ""
    paragraph = 0
}
{ last = $0 }
/^  --/ { begin_entry(substr($0, 3)); blank = 0; next }
/^$/ { flush_text(); blank = 1; next }
listing && /^        / { add($0); next }
{
    if (blank) {
        end_list()
        paragraph = told
    }
    blank = 0
    told = 1
    add($0)
}
END {
    flush_text()
    end_list()
    print ".Sh EXIT STATUS\n.Bl -tag -width Ds"
    print ".It 0\nSuccess.\n.It 1\nThe operation failed; the reason is on standard error."
    print ".It 2\nThe command line or the configuration is invalid."
    if (EXAMPLES ~ /mesh-check\.mdoc$/)
        print ".It 3\nData would be orphaned, unreadable or misread."
    print ".El"
    while (EXAMPLES != "" && (getline line <EXAMPLES) > 0)
        print line
    print ".Sh SEE ALSO\n.Xr mesh 1"
}
