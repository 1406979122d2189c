#!/bin/sh
# Extracts the program of the README's section "In your own program", and its expected output.
#   readme.sh FOLDER    writes readme.c and readme.txt there
set -eu
awk -v OUT="$1" '
    /^## In your own program$/ { found = 1 }
    /^```c$/ && found && !name { name = OUT "/readme.c"; next }
    /^```text$/ && name && !printed { name = OUT "/readme.txt"; printed = reading = 1; next }
    /^```$/ && name { if (printed) exit; reading = 0; ended = 1; next }
    name && (reading || !ended) { print >name }
' "$(dirname "$0")/../../../README.md"
grep -q 'int main(void)' "$1/readme.c" && [ -s "$1/readme.txt" ]
