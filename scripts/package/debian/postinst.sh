#!/bin/sh
# Prepares the system for mesh@.service. It starts and restarts nothing: a cluster is upgraded one node at a time, and
# the first start of a release may convert the store. `make install` runs this script too.
set -e
[ "$1" = configure ] || exit 0

# An existing user is left as it is, because it may own data.
if ! getent passwd mesh >/dev/null; then
    getent group mesh >/dev/null || groupadd --system mesh
    useradd --system --gid mesh --home-dir /var/lib/mesh --no-create-home --shell /usr/sbin/nologin mesh
fi

[ -d /run/systemd/system ] || exit 0
systemctl --system daemon-reload || true
running=$(systemctl show --property=Id --value --state=active 'mesh@*.service') || true
for unit in $running; do
    echo "$unit runs the previous program until you restart it. For a new minor release, rebuild its modules first."
done
for unit in /etc/systemd/system/mesh@.service /etc/systemd/system/mesh-epmd.service; do
    if [ -f "$unit" ] && [ ! -L "$unit" ]; then
        echo "$unit takes precedence over the installed unit. Delete it unless you have changed it."
    fi
done
