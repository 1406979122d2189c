#!/bin/sh
# Installs the missing packages of Debian or Ubuntu for a purpose, such as building or testing.
# On a system without apt it succeeds if the tools and libraries are present, and otherwise lists the missing ones.
# With dnf (Fedora, RHEL), it also prints the command that installs them.
set -eu

# valgrind: by its header the library tells it of stacks; without it all else is the same
build="build-essential cmake ninja-build pkg-config libuv1-dev libssl-dev libc-ares-dev libyaml-dev
    libedit-dev libllhttp-dev libjansson-dev libsqlite3-dev zlib1g-dev libcurl4-openssl-dev libpq-dev valgrind"
build_tools="cc c++ cmake ninja pkg-config"
build_libs="libuv libcrypto libcares yaml-0.1 libedit jansson sqlite3 zlib libcurl libpq"
# The build can also use llhttp's sources, from node-llhttp or from the user, or another library (cmake/llhttp.cmake).
if [ -e /usr/share/llhttp/llhttp.c ] || [ -e "$(dirname "$0")/../build/llhttp/src/llhttp.c" ] ||
    pkg-config --atleast-version=8.1 libllhttp 2>/dev/null; then
    build="${build%%libllhttp-dev*}${build#*libllhttp-dev}"
else
    build_libs="$build_libs libllhttp"
fi
# Debian has libcurl's headers in a package for each TLS library, and installing one removes the others.
! pkg-config --exists libcurl 2>/dev/null || build="${build%%libcurl4-openssl-dev*}${build#*libcurl4-openssl-dev}"

# What `make test` needs besides.
quick="libcmocka-dev"
test_libs="cmocka"

# universal-ctags: the names of the sources (names.sh)
linters="clang libclang-rt-dev clang-format clang-tidy universal-ctags shellcheck mypy pyflakes3 python3-yaml
    erlang-base erlang-dev elixir"
linter_tools="clang clang++ clang-format clang-tidy ctags shellcheck mypy pyflakes3 erl elixir"

# llvm: names in the reports of clang's sanitizers, and the tools of coverage.sh
# lld: links the tests, where it is there, in a third of the time
# dnsmasq-base: a DNS server for tests of discovery; it brings no service
# tzdata: the time zones in which cron times are compared with Python's
# postgresql, pgbouncer: servers that the tests of stores start for themselves
tests="$quick $linters llvm lld dnsmasq-base erlang-crypto curl jq postgresql pgbouncer tzdata"
test_tools="$linter_tools curl jq gcc g++ dnsmasq"

# libboost-context-dev: the switch of bench/baselines/floor.c
benchmark="libcaf-dev libboost-context-dev"

# What CPack makes packages with.
packages="dpkg-dev file"
packages_tools="dpkg-deb dpkg-shlibdeps file"

# What the site is made with.
site="mkdocs mkdocs-material python3"
site_tools="mkdocs python3"

# What runs the checks of the dashboard's JavaScript.
javascript=""
command -v npm >/dev/null || javascript="nodejs npm" # it may be from elsewhere
javascript_tools="node npm"

# The browser that the dashboard is opened in, and what makes its pictures small.
browser="chromium fonts-inter fonts-dejavu-core pngquant $javascript"
browser_tools="chromium $javascript_tools"

# What reads the manual.
manual="mandoc"

# The network namespaces of the scenarios.
chaos="iproute2 nftables python3 postgresql pgbouncer"
chaos_tools="ip nft nsenter python3 setpriv ss unshare"

# What the scenarios `fetches`, `servers` and `restarts` need besides.
scenarios="debian-archive-keyring nginx-light openssl python3-uvicorn"
scenario_tools="chrt nginx openssl pg_dump tc"

# What runs the nodes in Elixir.
beam="erlang-base elixir"
beam_tools="erl elixir"

case "${1:-build}" in
build) wanted="$build" tools="$build_tools" libs="$build_libs" ;;
test) wanted="$build $quick" tools="$build_tools gcc g++ perl" libs="$build_libs $test_libs" ;;
lint)
    wanted="$build $quick $linters $javascript"
    tools="$build_tools $linter_tools $javascript_tools"
    libs="$build_libs $test_libs"
    ;;
test-all)
    wanted="$build $tests $chaos $packages $manual $javascript"
    tools="$build_tools $test_tools $chaos_tools $packages_tools $manual $javascript_tools"
    libs="$build_libs $test_libs"
    ;;
benchmark)
    wanted="$build $tests $benchmark $javascript"
    tools="$build_tools $test_tools"
    libs="$build_libs $test_libs"
    ;;
chaos)
    wanted="$build $tests $chaos $packages $manual $javascript $scenarios"
    tools="$build_tools $test_tools $chaos_tools $packages_tools $manual $javascript_tools $scenario_tools"
    libs="$build_libs $test_libs"
    ;;
soak)
    wanted="$build $chaos python3-websocket"
    tools="$build_tools $chaos_tools psql"
    libs="$build_libs"
    ;;
beam)
    wanted="$build $beam"
    tools="$build_tools $beam_tools"
    libs="$build_libs"
    ;;
chat | agent)
    wanted="$build python3"
    tools="$build_tools python3"
    libs="$build_libs"
    ;;
packages)
    wanted="$build $packages"
    tools="$build_tools $packages_tools"
    libs="$build_libs"
    ;;
docs)
    wanted="$site"
    tools="$site_tools"
    libs=""
    ;;
browser)
    wanted="$build $browser postgresql"
    tools="$build_tools $browser_tools"
    libs="$build_libs"
    ;;
clients)
    wanted="$build $browser python3 python3-websocket"
    tools="$build_tools $browser_tools python3"
    libs="$build_libs"
    ;;
fresh)
    wanted="debootstrap debian-archive-keyring slirp4netns git"
    tools="debootstrap slirp4netns git"
    libs=""
    ;;
deploy)
    wanted="$build $packages debootstrap debian-archive-keyring git python3 iproute2 lintian buildah
        curl jq procps postgresql"
    tools="$build_tools $packages_tools debootstrap git python3 ip lintian buildah curl jq"
    libs="$build_libs"
    ;;
kubernetes)
    wanted="$build debian-archive-keyring iproute2 libseccomp2 nftables openssl postgresql python3"
    tools="$build_tools dpkg ip nft openssl python3 setpriv"
    libs="$build_libs"
    ;;
oldest)
    wanted="$build g++-11 debian-archive-keyring git"
    tools="$build_tools g++-11 git"
    libs="$build_libs"
    ;;
aarch64)
    wanted="$build gcc-aarch64-linux-gnu g++-aarch64-linux-gnu qemu-user-static"
    tools="$build_tools aarch64-linux-gnu-gcc aarch64-linux-gnu-g++ qemu-aarch64-static"
    libs=""
    ;;
*)
    echo "usage: deps.sh [build|test|test-all|lint|chaos|soak|beam|chat|agent|benchmark|packages|docs|browser|clients|fresh|deploy|kubernetes|oldest|aarch64]" >&2
    exit 2
    ;;
esac

# Prints the tools and libraries that cannot be found, one a line.
lacking() {
    for tool in $tools; do
        command -v "$tool" >/dev/null || [ -x "/usr/sbin/$tool" ] || echo "  the program $tool"
    done
    for lib in $libs; do
        pkg-config --exists "$lib" 2>/dev/null || echo "  the library $lib, with its headers and pkg-config file"
    done
}

# Prints how to install the wanted packages on Fedora and RHEL. It knows those of the build, the demo and `make test`.
advise_dnf() {
    rpms="" others=""
    for package in $wanted; do
        case "$package" in
        build-essential) rpms="$rpms gcc gcc-c++ make" ;;
        pkg-config) rpms="$rpms pkgconf-pkg-config" ;;
        libuv1-dev) rpms="$rpms libuv-devel" ;;
        libssl-dev) rpms="$rpms openssl-devel" ;;
        libc-ares-dev) rpms="$rpms c-ares-devel" ;;
        libyaml-dev) rpms="$rpms libyaml-devel" ;;
        libedit-dev) rpms="$rpms libedit-devel" ;;
        libllhttp-dev) rpms="$rpms llhttp-devel" ;;
        libjansson-dev) rpms="$rpms jansson-devel" ;;
        libsqlite3-dev) rpms="$rpms sqlite-devel" ;;
        zlib1g-dev) rpms="$rpms zlib-devel" ;;
        libcurl4-openssl-dev) rpms="$rpms libcurl-devel" ;;
        libpq-dev) rpms="$rpms libpq-devel" ;;
        valgrind) rpms="$rpms valgrind-devel" ;;
        libcmocka-dev) rpms="$rpms libcmocka-devel libasan libubsan perl" ;;
        cmake | ninja-build | python3) rpms="$rpms $package" ;;
        *) others="$others $package" ;;
        esac
    done
    [ -z "$rpms" ] || printf '%s\n' "On Fedora, or on RHEL with the repositories that docs/install.md names, run:" \
        "  sudo dnf install$rpms"
    [ -z "$others" ] || printf '%s\n' "Install the counterparts of these Debian packages:" " $others"
}

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    absent=$(lacking)
    [ -n "$absent" ] || exit 0
    {
        echo "This system has no apt, and these are missing:"
        echo "$absent"
        if command -v dnf >/dev/null; then
            advise_dnf
        else
            echo "On Debian they come from these packages:"
            echo "  $wanted"
        fi
    } >&2
    exit 1
fi

# The names of the installed packages, and those that they provide: in Debian 13, libcurl4t64 provides libcurl4.
installed=$(dpkg-query -W -f '${db:Status-Status} ${Package} ${Provides}\n' | sed -n 's/^installed //p' | tr ',\n' '  ')
missing=""
for package in $wanted; do
    case " $installed $missing " in
    *" $package "*) ;;
    *) missing="$missing $package" ;;
    esac
done
[ -n "$missing" ] || exit 0
as_root=""
if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || {
        echo "Install these packages as root, then try again:$missing" >&2
        case "$missing" in *libllhttp-dev*) echo "If there is no libllhttp-dev, see docs/install.md for llhttp." >&2 ;; esac
        exit 1
    }
    as_root="sudo"
fi

# Our tests start these servers for themselves: none is to listen because it was installed here. One that was there
# before stays as it is.
silent=""
for service in postgresql pgbouncer nginx; do
    case " $missing " in
    *" $service "* | *" $service-light "*) [ -e "/etc/init.d/$service" ] || silent="$silent $service" ;;
    esac
done
policy=/usr/sbin/policy-rc.d # what packages ask before they start something
if [ -n "$silent" ] && [ ! -e "$policy" ]; then
    trap '$as_root rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' | $as_root tee "$policy" >/dev/null
    $as_root chmod 755 "$policy"
fi
$as_root apt-get update -qq
case "$missing" in
*libllhttp-dev*) # Debian 12 has only node-llhttp. If there is neither, the build says how to supply llhttp.
    for llhttp in libllhttp-dev node-llhttp ""; do
        [ -z "$llhttp" ] || ! apt-cache show "$llhttp" 2>/dev/null | grep -q . || break
    done
    missing="${missing%% libllhttp-dev*}${llhttp:+ $llhttp}${missing#*libllhttp-dev}"
    [ -n "$missing" ] || exit 0
    ;;
esac
echo "Installing:$missing"
# shellcheck disable=SC2086 # a list of words
$as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
for service in $silent; do
    $as_root update-rc.d "$service" disable
done
