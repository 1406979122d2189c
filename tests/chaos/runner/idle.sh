#!/bin/sh
# Runs a command in the processor time that other processes leave. Start it in a session of its own.
#   idle.sh COMMAND…
# With autogroups, a policy counts only within a session, so the session gets the lowest priority too. For users other
# than root, the kernel accepts one such change in 100 ms.
tries=20
while [ -e /proc/self/autogroup ] && ! echo 19 2>/dev/null >/proc/self/autogroup && [ "$tries" -gt 0 ]; do
    tries=$((tries - 1))
    sleep 0.1
done
exec chrt --idle 0 "$@"
