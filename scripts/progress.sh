#!/bin/sh
# Runs a command that prints a line for each step, and shows short progress instead: one updated line on a terminal, and
# in a log a line for each quarter and after three ticks without output. Other output, such as warnings and failed
# tests, passes through. The steps are those of ninja and ctest, and lines that begin with "progress DONE/TOTAL ". The
# exit status is the command's.
#   progress.sh TITLE COMMAND…
set -u
title="$1"
shift
export NINJA_STATUS='progress %f/%t '
tick_s=5
quarter=0 is_drawn="" steps="" elapsed_s=0 silent_ticks=0 partial=""

is_terminal() {
    [ -t 1 ] && [ "${TERM:-dumb}" != dumb ]
}

show() {
    silent_ticks=0
    if is_terminal; then
        printf '\r%s: %s%d s\033[K' "$title" "$steps" "$elapsed_s"
        is_drawn=yes
    else
        echo "$title: $steps$elapsed_s s"
    fi
}

# step DONE/TOTAL
step() {
    count="${1%/*}" total="${1#*/}"
    steps="$count of $total, "
    if is_terminal; then
        show
    elif [ "$total" -ge 20 ] && [ "$count" -lt "$total" ] && [ $((4 * count / total)) -gt "$quarter" ]; then
        quarter=$((4 * count / total))
        show
    fi
}

tick() {
    elapsed_s=$((elapsed_s + tick_s)) silent_ticks=$((silent_ticks + 1))
    if is_terminal || [ "$silent_ticks" -ge 3 ]; then show; fi
}

# Prints a line for each tick, until SIGTERM.
send_ticks() {
    trap 'kill $! 2>/dev/null; exit' TERM
    while :; do
        sleep "$tick_s" >/dev/null 2>&1 &
        wait $! && echo "progress-tick-$$"
    done
}

erase() {
    [ -z "$is_drawn" ] || printf '\r\033[K'
    is_drawn=""
}

# Reads the command's output, whose last line has its status.
filter() {
    trap '' INT # after Ctrl-C, the command may still have something to report
    while IFS= read -r line; do
        line="$partial$line" partial=""
        case "$line" in
        *"progress-tick-$$") # it may interrupt a line of the command
            partial="${line%progress-tick-*}"
            tick
            ;;
        "progress "[0-9]*/[0-9]*" "*)
            line="${line#progress }"
            step "${line%% *}"
            ;;
        *[0-9]/[0-9]*" Test "*"#"*"  Passed "*" sec" | *[0-9]/[0-9]*" Test "*"#"*"***Skipped "*" sec")
            line="${line%% Test *}"
            step "${line##* }"
            ;;
        "  "*" Start "*[0-9]": "*.*.* | "Test project "* | "Internal ctest changing "* | "ninja: no work to do.") ;;
        *"progress-status-$$ "*)
            erase
            printf %s "${line%progress-status-*}"
            return "${line##* }"
            ;;
        *)
            erase
            printf '%s\n' "$line"
            silent_ticks=0
            ;;
        esac
    done
    erase
    return 1
}

trap 'exit 130' INT # waits for the command
{
    send_ticks 2>/dev/null &
    trap 'kill $! 2>/dev/null' EXIT
    trap 'exit 130' HUP INT TERM
    "$@" 2>&1
    echo "progress-status-$$ $?"
} | filter
