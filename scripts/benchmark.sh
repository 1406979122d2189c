#!/bin/sh
# Benchmarks Mesh against its contenders: installs missing packages, builds the release preset, runs the programs, and
# writes build/benchmark/local.jsonl and local.svg (or the files of another suite). bench/README.md explains each
# number.
set -eu
cd "$(dirname "$0")/.."

usage() {
    cat <<END
usage: benchmark.sh [--suite SUITE] [--only BENCH[,BENCH]] [--runs N] [--quick]

  --suite SUITE     local (default): one node; cluster: nodes of two programs; beam: C and a BEAM;
                    durable: states that are saved; conditions: overload, distance and skew;
                    gateway: HTTP and WebSocket clients; savina: the Savina suite;
                    counts: instructions of typed operations, with --only and --keep FOLDER;
                    width: every interface beside its floor, with --only and --quick;
                    neighbours: a quiet capability beside a noisy one, in this release and the previous one
  --only BENCH,...  these benchmarks only; bench/README.md lists the rows of each suite
  --runs N          how often each program runs, 1 to 99 (default 5)
  --quick           once and shorter, to try things out: writes SUITE-quick.jsonl and SUITE-quick.svg
END
}

# Looked at here as well, so that a slip is answered at once and not after a build.
misuse() {
    echo "benchmark.sh: $1" >&2
    usage >&2
    exit 2
}
last=""
for arg in "$@"; do
    case "$last" in
    --only | --runs | --suite | --keep)
        last=""
        continue
        ;;
    esac
    case "$arg" in
    --help)
        usage
        exit 0
        ;;
    --quick) ;;
    --only | --runs | --suite | --keep) last="$arg" ;;
    *) misuse "unknown option: $arg" ;;
    esac
done
[ -z "$last" ] || misuse "a value is missing after $last"

scripts/deps.sh benchmark
mkdir -p build/benchmark
case " $* " in
*" --suite savina "*) target=savina runner=bench/savina/run.py ;;
*" --suite counts "*) target=counts runner=bench/counts/run.py ;;
*" --suite width "*) target=bench_width runner=build/release/bench/width ;;
*" --suite neighbours "*) target=bench_neighbours runner=bench/neighbours/run.py ;;
*) target=benchmarks runner=build/release/bench/mesh_benchmark ;;
esac
TARGET=$target scripts/build.sh release >&2

case " $* " in
*" --suite gateway "*)
    scripts/test/npm.sh clients || echo "benchmark.sh: cannot install the package ws for Node.js" >&2
    export NODE_PATH="$PWD/build/clients/node_modules"
    # The packages' own commands are wrappers, whose CPU time is not the server's.
    { scripts/test/npm.sh workerd && ln -sf "$PWD"/build/workerd/node_modules/@cloudflare/*/bin/workerd build/release/bench; } ||
        echo "benchmark.sh: cannot install workerd" >&2
    { scripts/test/npm.sh bun && ln -sf "$PWD"/build/bun/node_modules/@oven/bun-linux-*64/bin/bun build/release/bench; } ||
        echo "benchmark.sh: cannot install Bun" >&2
    ;;
esac
exec "$runner" --programs build/release/bench --out build/benchmark "$@"
