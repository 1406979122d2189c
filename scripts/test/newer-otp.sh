#!/bin/sh
# Runs the tests that drive a real BEAM against the Erlang and Elixir of a newer Debian release.
#
#   newer-otp.sh             uses Debian 13
#   newer-otp.sh RELEASE     uses the release with this codename
#   newer-otp.sh FOLDER      uses erl, epmd, escript and elixir from FOLDER/bin
#
# unpack.sh puts the packages below build/, and they are run by that release's loader.
set -eu
cd "$(dirname "$0")/../.."
release="${1:-trixie}"

# Puts a script in the place of each program, which starts it with the loader and the libraries of its release.
wrap_programs() {
    loader=$(echo "$root"/usr/lib/*/ld-linux*.so.*)
    erts=$(echo "$root"/usr/lib/erlang/erts-*)
    mkdir -p "$erts/elf" "$root/bin"
    for program in "$erts"/bin/*; do
        name=$(basename "$program")
        if [ "$(head -c 4 "$program" | tail -c 3)" = ELF ]; then
            mv "$program" "$erts/elf/$name"
            printf '#!/bin/sh\nexec "%s" --library-path "%s" --argv0 "$0" "%s" "$@"\n' \
                "$loader" "$(dirname "$loader")" "$erts/elf/$name" >"$program"
            chmod +x "$program"
        fi
    done
    # The scripts of Erlang know where they are installed.
    for script in "$root"/usr/lib/erlang/bin/erl "$erts"/bin/erl; do
        sed -i "s|ROOTDIR=/usr/lib/erlang|ROOTDIR=$root/usr/lib/erlang|" "$script"
    done
    ln -sf "$root/usr/lib/erlang/bin/erl" "$root/usr/lib/elixir/bin/elixir" "$root/bin/"
    ln -sf "$erts/bin/epmd" "$erts/bin/escript" "$root/bin/"
}

# .complete names what is there.
fill_root() {
    scripts/test/unpack.sh "$release" "$root" erlang-base erlang-crypto elixir
    wrap_programs
    grep -E '^(erlang-base|elixir)_' "$root/.packages" >"$root/.complete"
}

if [ -x "$release/bin/erl" ]; then
    root=$(cd "$release" && pwd)
else
    command -v apt-get >/dev/null || {
        echo "test-newer-otp needs apt, or a folder with bin/erl and bin/elixir" >&2
        exit 1
    }
    root="$PWD/build/newer-otp/$release"
    [ -e "$root/.complete" ] || fill_root
fi
scripts/deps.sh test-all
cmake --preset release -D MESH_TESTS=ON >/dev/null
# Each has a program of its name, but for the scripts that run mesh.
tests=$(ctest --test-dir build/release --label-regex beam --show-only | sed -n '/\.cli_/d; s/.*: release\.system\./system_/p')
# shellcheck disable=SC2086 # a list of words
scripts/progress.sh "Building release" cmake --build build/release --parallel "${JOBS:-$(nproc)}" \
    --target mesh account checkout greeter shelf $tests
PATH="$root/bin:$PATH"
export PATH
erl -noshell -eval 'io:format("Erlang/OTP ~s, erts ~s~n", [erlang:system_info(otp_release), erlang:system_info(version)]), halt().'
elixir --short-version
exec scripts/test/run.sh newer-otp release --label-regex beam
