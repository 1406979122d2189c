# Prints the signals that the reference pages and alerts.yml document, as lines "KIND<tab>TEXT".

# Prints each code span of a table cell.
function spans(kind, cell,    parts, n, i)
{
    n = split(cell, parts, "`")
    for (i = 2; i < n; i += 2)
        print kind "\t" parts[i]
}

BEGIN { FS = " *[|] *" }
FNR == 1 || !/^[|]/ { header = "" }
FNR == 1 { section = "" }
/^## / { section = $0 }
/^[|]/ && header == "" { header = $2 "," $3; next }

FILENAME ~ /(errors|log-messages)[.]md$/ {
    if (header == "error,cause and remedy")
        spans("error", $2)
    else if (header == "message,level")
        spans("log " $3, $2)
    else if (header == "why,remedy")
        spans("reason", $2)
    else if (header ~ /^message,/ && section == "## Export and import")
        spans("transfer", $2)
    else if (match($0, /The line `log messages [^`]*`/))
        spans("log warn", substr($0, RSTART, RLENGTH))
    else if (/^[|] `/ && FILENAME ~ /log-messages[.]md$/) {
        print FILENAME ":" FNR ": unknown kind of table" >"/dev/stderr"
        exit 1
    }
}
header == "message,hazard" { spans("log warn", $2) }
FILENAME ~ /health[.]md$/ && header ~ /^state,/ { spans("health", $2) }
header ~ /^limit,/ { spans("recovery", $2) }
header ~ /^limit,/ && sub(/^HTTP: /, "", $2) { print "recovery\t" $2 }
FILENAME ~ /alerts[.]yml$/ && sub(/^ *- alert: */, "") { print "alert\t" $0 }
