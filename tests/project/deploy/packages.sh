#!/bin/sh
# Runs the Debian packages and `make install` under a real systemd, with the application of `mesh new --live`.
#   packages.sh [CASE…]    lint, upgrade, rolling, guide or prefixes; all of them by default
# BUILD is the folder of an existing build inside the repository, by default build/release.
# shellcheck source=tests/project/deploy/lib.sh
. "$(dirname "$0")/lib.sh"
# shellcheck source=tests/project/deploy/machines.sh
. "$sources/tests/project/deploy/machines.sh"
build=$(realpath "${BUILD:-$sources/build/release}")
previous=$("$sources/scripts/test/previous-release.sh")

# ---- Helpers ----

# Builds the packages of the previous release once, without optimization to save time.
old_packages() {
    [ ! -d "$kept/$previous" ] || return 0
    step "Building the packages of release $previous"
    old="$dir/$previous"
    mkdir "$old"
    quietly git -C "$sources" archive --output "$old.tar" "$("$sources/scripts/test/release-commit.sh" "$previous")"
    tar -x -C "$old" -f "$old.tar"
    quietly cmake -S "$old" --preset release -D MESH_TESTS=OFF -D MESH_WERROR=OFF -D CMAKE_C_FLAGS_RELWITHDEBINFO=-DNDEBUG
    quietly cmake --build "$old/build/release" --target mesh mesh_gateway mesh_archive mesh_man
    quietly "$old/scripts/package/deb.sh" "$old/build/release" "$old/build/deb"
    mv "$old/build/deb" "$kept/$previous"
}

# Boots a new machine with the user tester, who has sudo and the packages.
start() {
    machine_create "$1"
    printf '127.0.0.1 localhost %s\n10.0.0.1 one.example.com db.example.com\n10.0.0.2 two.example.com\n' "$1" \
        >"$dir/$1/etc/hosts"
    echo "tester ALL=(ALL) NOPASSWD: ALL" >"$dir/$1/etc/sudoers.d/tester"
    machine_boot "$1"
    on "$1" useradd --create-home tester
    cp "$dir"/debs/*.deb "$dir/$1/home/tester/"
}

# run MACHINE COMMANDS: runs them in the home of tester, with their output in $dir/out.
run() {
    on "$1" runuser -u tester -- sh -ec "cd; $2" >"$dir/out" 2>&1 </dev/null || fail "$1: $2
$(tail -n 40 "$dir/out")
$(on "$1" journalctl --no-pager --lines 30 --unit 'mesh*')"
}

has() {
    grep -qE -e "$1" "$dir/out" || fail "nothing like '$1' in: $(cat "$dir/out")"
}

# logged MACHINE PRIORITY PATTERN: the program has written such a line to the journal, at exactly that priority.
logged() {
    on "$1" journalctl --identifier mesh --priority "$2..$2" --output cat | grep -E -e "$3"
}

property() {
    on "$1" systemctl show --value --property "$2" mesh@votes
}

serves() {
    on "$1" systemctl is-active mesh@votes && on "$1" curl --fail --silent http://127.0.0.1:4000/health
}

# counts MACHINE [ORIGIN]: live clients find every earlier addition, and make one more.
counts() {
    await serves "$1"
    check_counter "${2:-ws://127.0.0.1:4000}/socket/websocket?${token:+token=$token}" votes:Votes:main "$total" \
        in_network "$1"
    total=$((total + 1))
}

has_restarted() {
    [ "$(property "$1" InvocationID)" != "$2" ]
}

# crash MACHINE SIGNAL: sends the signal to the node, and waits until systemd starts the next.
crash() {
    invocation=$(property "$1" InvocationID)
    on "$1" sh -c "kill -$2 $(property "$1" MainPID)"
    await has_restarted "$1" "$invocation"
}

# single_node MACHINE [EXPORTS]: builds the module with the installed Mesh, and writes the one file that a node needs.
single_node() {
    total=0 token=""
    run "$1" "${2:-} mesh new votes --live; make -C votes votes.so; sudo install -D votes/votes.so /opt/votes/votes.so"
    cat >"$dir/$1/etc/mesh/votes.yml" <<END
name: votes@127.0.0.1
modules: [/opt/votes/votes.so]
capabilities: [votes]
reloadable: true
store: votes.db
public: 127.0.0.1:4000
public-modules: ["votes:Votes=anonymous"]
END
}

# Prints the block of docs/deploy.md that follows the comment "deploy: NAME".
page() {
    awk -v mark="<!-- deploy: $1 -->" '
        $0 == mark { found = 1; getline; next }
        found && /^```$/ { exit }
        found
        END { if (!found) print "echo the page has no such block; false" }' "$sources/docs/deploy.md"
}

# ---- The cases ----

case_lint() {
    step "lintian"
    quietly lintian --allow-root --fail-on error,warning "$dir"/debs/*.deb
}

case_upgrade() {
    old_packages
    step "Release $previous, with copies of its units in /etc"
    start old
    cp -r "$kept/$previous" "$dir/old/home/tester/"
    run old "sudo apt-get install --yes ./$previous/*.deb
        sudo cp /usr/lib/systemd/system/mesh*.service /etc/systemd/system/"
    single_node old
    echo "cookie: secret" >>"$dir/old/etc/mesh/votes.yml" # on loopback, it may stay short
    run old "make -C votes test"
    run old "sudo systemctl enable --now mesh-epmd mesh@votes"
    counts old

    step "The upgrade restarts nothing, and keeps the units and the library of the previous release"
    pid=$(property old MainPID)
    run old "$(page install)"
    has "mesh@votes.service runs the previous program"
    has "/etc/systemd/system/mesh@.service takes precedence"
    [ "$(property old MainPID)" = "$pid" ] || fail "the upgrade has restarted the node"
    counts old
    run old "cd votes; ./votes_test"

    step "The module is refused until it is rebuilt, and then finds its state"
    run old "if timeout 60 mesh run --module /opt/votes/votes.so --capability votes; then false; fi"
    has "[Rr]ebuild"
    run old "make -C votes clean; make -C votes test; sudo install votes/votes.so /opt/votes/votes.so"
    run old "sudo systemctl restart mesh@votes"
    run old "sudo cmp /proc/$(property old MainPID)/exe /usr/bin/mesh"
    counts old

    step "The packaged units take over at a reboot"
    run old "sudo rm /etc/systemd/system/mesh*.service"
    machine_stop old
    machine_boot old
    counts old
    run old "systemctl is-active mesh-epmd; systemd-analyze verify --man=no mesh@votes.service mesh-epmd.service"
    run old "cat /proc/$(property old MainPID)/limits"
    has '^Max open files +([0-9]+) +\1 ' # the host may allow less than systemd asks for
    [ "$(property old LimitNOFILE)" = "$(on old systemctl show --value --property DefaultLimitNOFILE)" ] ||
        fail "the unit changes the limit on open files"

    step "The journal has priorities"
    await logged old info "^[0-9T:.-]+Z INFO "
    crash old ABRT
    await logged old err "^mesh: crashed by SIGABRT"
    counts old
    echo "workers: many" >"$dir/old/etc/mesh/wrong.yml"
    run old "if sudo systemctl start mesh@wrong; then false; fi; sudo systemctl stop mesh@wrong"
    await logged old err "^/etc/mesh/wrong.yml:1: "

    for verb in remove purge; do
        step "apt-get $verb stops the node, and keeps its data"
        run old "sudo apt-get $verb --yes mesh"
        [ "$(property old ActiveState)" = inactive ] || fail "the node is $(property old ActiveState)"
        [ $verb = remove ] || [ -z "$(on old find /etc/systemd -name 'mesh*')" ] || fail "a unit is still enabled"
        run old "$(page install); sudo systemctl enable --now mesh@votes"
        counts old
    done
    machine_kill old
}

lists_both_nodes() {
    [ "$(on "$1" mesh ring votes --config /etc/mesh/votes.yml | grep -c @)" = 2 ]
}

# join_machines FIRST SECOND: gives them the addresses of one.example.com and two.example.com.
join_machines() {
    in_network "$1" ip link add lan type veth peer name lan netns "$dir/$2.net"
    in_network "$1" sh -c "ip address add 10.0.0.1/24 dev lan && ip link set lan up"
    in_network "$2" sh -c "ip address add 10.0.0.2/24 dev lan && ip link set lan up"
}

# restart_one MACHINE: restarts that node of `left` and `right`. Then both must serve the same counter.
restart_one() {
    run "$1" "sudo systemctl restart mesh@votes"
    await lists_both_nodes "$1"
    counts left
    counts right
}

# The changelog's steps for a cluster without certificates, whose database on `left` has no TLS.
case_rolling() {
    old_packages
    step "Release $previous on two machines"
    cookie=$(od -An -N32 -tx1 /dev/urandom | tr -d ' \n')
    start left
    start right
    join_machines left right
    await on left pg_isready
    run left "echo 'host votes votes samenet trust' | sudo tee -a /etc/postgresql/*/main/pg_hba.conf
        sudo -iu postgres psql -v ON_ERROR_STOP=1 -c 'CREATE ROLE votes LOGIN' -c 'CREATE DATABASE votes OWNER votes' \
            -c \"ALTER SYSTEM SET listen_addresses = '*'\" -c 'ALTER SYSTEM SET ssl = off'
        sudo systemctl restart postgresql"
    for pair in left:one right:two; do
        machine=${pair%:*}
        cp -r "$kept/$previous" "$dir/$machine/home/tester/"
        run "$machine" "sudo apt-get install --yes ./$previous/*.deb"
        single_node "$machine"
        sed -i "s/@127.0.0.1/@${pair#*:}.example.com/; /^store:/d" "$dir/$machine/etc/mesh/votes.yml"
        cat >>"$dir/$machine/etc/mesh/votes.yml" <<END
cookie: $cookie
connect: [votes@one.example.com, votes@two.example.com]
port: 4370
no-epmd: true
store: host=db.example.com dbname=votes user=votes
END
        run "$machine" "sudo systemctl enable --now mesh@votes"
    done
    await lists_both_nodes left
    counts right

    step "Each node gets the new release together with allow-plain and sslmode=disable"
    for machine in left right; do
        run $machine "$(page install); make -C votes clean; make -C votes votes.so
            sudo install votes/votes.so /opt/votes/votes.so"
        sed -i 's/^store: .*/& sslmode=disable\nallow-plain: true/' "$dir/$machine/etc/mesh/votes.yml"
        restart_one $machine
    done

    step "Each node restarts without allow-plain"
    for machine in left right; do
        sed -i '/^allow-plain:/d' "$dir/$machine/etc/mesh/votes.yml"
        restart_one $machine
    done
    machine_kill right
    machine_kill left
}

# The machine `one` is also the developer's, and the database's.
case_guide() {
    step "The commands of docs/deploy.md, on two machines"
    start one
    start two
    join_machines one two
    for machine in one two; do run $machine "$(page install)"; done
    run one "$(page build)"
    page votes.yml >"$dir/one/home/tester/release/votes.yml"
    cp -a "$dir/one/home/tester/release" "$dir/two/home/tester/"
    await on one pg_isready
    run one "cd release; $(page database)"
    for machine in one two; do run $machine "cd release; $(page node | sed "1s/one/$machine/")"; done
    run two "$(page check)"
    has "^votes@one.example.com "
    has "^votes@two.example.com "
    has "^0$"
    run two "curl --fail http://127.0.0.1:8080/health; curl --fail http://127.0.0.1:8080/live"
    ! logged two err . || fail "the node has logged errors"
    run one "$(page token)"
    total=0 token=$(cat "$dir/out")
    counts one

    step "The proxy, and a reload"
    run two "mesh certificates live.example.com,127.0.0.1
        sudo cp live.example.com.pem /etc/ssl/; sudo cp live.example.com.key /etc/ssl/private/"
    run two "$(page proxy)"
    export COUNTER_CA="$dir/two/home/tester/ca.pem"
    counts two wss://127.0.0.1:443
    run one "sed -i 's/The amount must be from 1 to 100/second build/' votes/votes.c; make -C votes votes.so"
    cp "$dir/one/home/tester/votes/votes.so" "$dir/two/home/tester/"
    run one "cd votes; $(page reload)"
    run two "$(page reload); sudo mesh call votes Votes main '{:add, %{value: 0}}' --as ada --config /etc/mesh/votes.yml || true"
    has "second build"

    step "Each node serves alone, and both survive a kill"
    for pair in one:two two:one; do
        run "${pair%:*}" "sudo systemctl stop mesh@votes"
        counts "${pair#*:}"
        run "${pair%:*}" "sudo systemctl start mesh@votes"
    done
    crash one KILL
    crash two KILL
    await lists_both_nodes one
    counts two

    step "Both machines reboot, and a node waits for the database"
    machine_stop two
    machine_stop one
    machine_boot two
    await logged two warning "waiting for the store"
    machine_boot one
    await lists_both_nodes two
    counts one
    counts two
    [ "$(property two NRestarts)" = 0 ] || fail "the node has exited instead of waiting"

    step "Two nodes on one machine"
    for machine in two one; do run $machine "sudo systemctl stop mesh@votes"; done
    settings="$dir/one/etc/mesh"
    sed -i '/^port:/d; /^no-epmd:/d; s/votes@two/second@one/' "$settings/votes.yml"
    sed 's/^name: votes/name: second/; s/:8080/:8081/; s/:4000/:4001/' "$settings/votes.yml" >"$settings/second.yml"
    run one "sudo systemctl enable --now mesh-epmd mesh@votes mesh@second"
    await lists_both_nodes one
    counts one ws://127.0.0.1:4001
    machine_kill two
    machine_kill one
}

case_prefixes() {
    start plain
    installer="$sources/scripts/package/install.sh"
    for prefix in /opt/mesh /usr/local "/home/tester/my tools" /tmp/mesh; do
        step "make install PREFIX=$prefix"
        run plain "sudo PREFIX='$prefix' '$installer' install '$build'"
        [ "$prefix" != /opt/mesh ] ||
            single_node plain "export PATH=$prefix/bin:\$PATH PKG_CONFIG_PATH=\$(echo $prefix/lib/*/pkgconfig);"
        run plain "sudo systemctl enable --now mesh-epmd mesh@votes; sudo systemctl reload mesh@votes"
        [ "$(on plain readlink "/proc/$(property plain MainPID)/exe")" = "$prefix/bin/mesh" ] || fail "another program runs"
        counts plain
        [ "$(on plain stat -c %a /var/lib/mesh)" = 700 ] || fail "other users can enter the node's folder"
        run plain "sudo PREFIX='$prefix' '$installer' uninstall"
        [ "$(property plain ActiveState) $(property plain LoadState)" = "inactive not-found" ] || fail "the unit remains"
    done
    machine_kill plain
}

[ $# -gt 0 ] || set -- lint upgrade rolling guide prefixes
# The tools of the cases, and the packages' dependencies. deb_test.sh checks that the declared ones suffice.
machine_root sudo curl gcc libc6-dev make cmake pkg-config postgresql nginx \
    libuv1-dev libssl-dev libc-ares-dev libsqlite3-dev libyaml-0-2 libedit2 libjansson4 libpq5 libcurl4
quietly "$sources/scripts/package/deb.sh" "$build" "$dir/debs"
for name; do "case_$name"; done
