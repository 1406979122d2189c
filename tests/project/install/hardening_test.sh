#!/bin/sh
# Checks that programs and libraries are hardened as cmake/flags.cmake specifies: the linker options, and the compiler
# flags that are visible in a binary. Prints each file and its missing protection. Also checks that an unhardened
# program is detected.
#   hardening_test.sh FILE…
set -eu
LC_ALL=C
export LC_ALL
[ $# -gt 0 ] || exit 2

# Prints what a file lacks, one a line.
lacks() {
    headers=$(readelf -hlW "$1")
    dynamic=$(readelf -dW "$1")
    symbols=$(readelf --dyn-syms -W "$1")
    # holds TEXT PATTERN
    holds() { echo "$1" | grep -qE "$2"; }

    case "$1" in
    *.so*) holds "$headers" 'Type: +DYN' || echo "it is no shared library" ;;
    *) holds "$dynamic" 'FLAGS_1.*PIE' || echo "its place is fixed: no PIE" ;;
    esac
    holds "$headers" '^ +GNU_RELRO' || echo "no relro"
    holds "$dynamic" 'FLAGS_1.*NOW' || echo "symbols are bound late: the table of them stays writable"
    holds "$headers" '^ +GNU_STACK .* RW +0x' || echo "the stack is executable, or nothing says that it is not"
    ! holds "$headers" '^ +LOAD .* RWE ' || echo "a segment is writable and executable"
    ! holds "$dynamic" 'TEXTREL' || echo "code is changed when it is loaded"
    ! holds "$dynamic" '(RPATH|RUNPATH)' || echo "it looks for libraries in a folder of the build"
    ! holds "$dynamic" 'NEEDED.*libz\.so' || echo "it links zlib, whose crc32 or compress would replace a module's own"
    holds "$symbols" ' __stack_chk_fail(@|$| )' || echo "no stack protector"
    holds "$symbols" ' __(mem|s|v|read)[a-z]*_chk(@|$| )' || echo "no fortified calls"
}

failed=0
for file in "$@"; do
    found=$(lacks "$file")
    [ -z "$found" ] || {
        echo "$file: $found" >&2
        failed=1
    }
done

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
echo 'int main(void) { return 0; }' |
    gcc -x c - -fno-stack-protector -no-pie -Wl,-z,lazy,-z,norelro,-z,execstack,-rpath,/nowhere -o "$dir/soft"
[ "$(lacks "$dir/soft" | wc -l)" = 7 ] || {
    echo "of a program without hardening it says: $(lacks "$dir/soft")" >&2
    failed=1
}
exit "$failed"
