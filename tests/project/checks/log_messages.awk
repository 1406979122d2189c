# Extracts every message that a node can log from the sources, one per line: the texts of logging calls, the hazards,
# and the reasons in the lists NET_REASONS and REFUSALS. A message must be a string literal at its call. Wrappers that
# log an argument are listed here, and their callers are read instead. Fails on an unlisted wrapper.
BEGIN {
    logs = "(^|[^a-z_])(log_(write|text|limited|emit|emit_filled)|process_log|diagnosis_log|gateway_log|store_log|state_report_failure|action_log_snapshot|epmd_io_log_client)\\("
    given["src/base/util/log/log.c"] = given["src/base/util/log/log.h"] = given["src/node/core/actions.c"] = 1
    given["src/actor/runtime/process/process_activation.c"] = given["src/actor/state/state.c"] = 1
    given["src/net/distribution/epmd/epmd_server_io.c"] = given["src/store/engine.h"] = 1
    given["src/actor/runtime/hazards/hazards.c"] = given["src/actor/runtime/hazards/diagnosis.c"] = 1
    while ((getline <"src/base/util/phrases.h") > 0)
        if (/^#define PHRASE_/)
            phrases[$2] = substr($0, index($0, "\""))
}

# Expands the constants of phrases.h, and joins adjacent literals.
/PHRASE_/ {
    while (match($0, /PHRASE_[A-Z_]+/))
        $0 = substr($0, 1, RSTART - 1) phrases[substr($0, RSTART, RLENGTH)] substr($0, RSTART + RLENGTH)
    gsub(/" "/, "")
}

# The first text in a statement that is no name of a field.
function message(text)
{
    if (match(text, /log_(name|bytes|number)\(/))
        text = substr(text, 1, RSTART - 1)
    if (!match(text, /"[^"]*"/))
        return ""
    return substr(text, RSTART + 1, RLENGTH - 2)
}

/^ \*|^\/\*/ { next }
$0 ~ logs && !/^(static|void|#|__attribute__)/ { statement = ""; reading = 1; start = FNR }
reading {
    statement = statement $0
    if (/;/) {
        reading = 0
        if ((found = message(statement)) != "")
            print found
        else if (!(FILENAME in given)) {
            print FILENAME ":" start ": what is logged here is no constant text" >"/dev/stderr"
            failed = 1
        }
    }
}
/\{MESH_LOG_[A-Z]+, "/ { print message($0) }
/^    X\([A-Z_0-9]+, ".*"\)/ && !/not logged/ && FILENAME ~ /distribution\/(net|codec\/refusal)\.h$/ { print message($0) }
/^#define NET_RESOLVER_TEXT / { print message($0) }
/^HAZARD\(/ && sub(/"[^"]*"/, "") { print message($0) }
END { exit failed }
