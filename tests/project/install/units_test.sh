#!/bin/sh
# Checks the installed systemd units without running them, which is left to `make test-deploy`.
#   units_test.sh BUILD-FOLDER
# shellcheck source=tests/support/lib.sh
. "$(dirname "$0")/../../support/lib.sh"
prefix="$dir/prefix"
run 0 cmake --install "$1" --prefix "$prefix"
units="$prefix/lib/systemd/system"

run 0 find "$prefix" -name '*.service' -exec grep -h ^Exec {} +
! grep -vE "^Exec[A-Za-z]+=$prefix/bin/mesh (check-config|run|reload|epmd)( |$)" "$dir/out" ||
    fail "a unit runs something other than a command of the installed program"

run 0 sed '/^\[Service\]/q' "$units/mesh@.service"
has_line StartLimitIntervalSec=0
for needed in network.target nss-lookup.target remote-fs.target postgresql.service pgbouncer.service; do
    has "^After=(.* )?$needed( |$)"
done
run 0 sed '1,/^\[Service\]/d' "$units/mesh@.service"
has_line Restart=on-failure
has_line "ExecStartPre=$prefix/bin/mesh check-config --strict --quiet /etc/mesh/%i.yml"
has_line Environment=MESH_WAIT_FOR_STORE=true
! grep ^LimitNOFILE "$dir/out" || fail "the unit lowers systemd's limit on open files"

if command -v systemd-analyze >/dev/null; then
    run 0 systemd-analyze verify --man=no "$units/mesh@.service" "$units/mesh-epmd.service"
    ! grep mesh "$dir/err" || fail "systemd-analyze complains"
else
    echo "skipped: systemd-analyze is not installed"
fi
