#!/bin/sh
# Checks the Python files.
#   python.sh lint     pyflakes, on all of them
#   python.sh types    mypy, on those that have type annotations
set -eu
cd "$(dirname "$0")/../.."
case "$*" in
lint) find bench docs examples scripts tests -name '*.py' -exec pyflakes3 {} + ;;
types)
    scripts/check/tested.sh mypy || exit 0
    mypy --strict --no-error-summary --cache-dir build/mypy docs/site/hooks.py examples/chat/demo.py \
        bench/cluster/startup.py \
        examples/support/*.py tests/system/evidence.py tests/system/cli/*.py tests/system/gateway/*.py \
        tests/system/cli/project/*.py tests/system/node/blocking_calls_test.py tests/system/node/unread_log_test.py
    mypy --strict --no-error-summary --cache-dir build/mypy examples/agent/demo.py examples/support/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/support/net/machines.py tests/chaos/fetches/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/support/net/machines.py tests/chaos/membership/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/support/net/machines.py tests/chaos/restarts/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/support/net/machines.py tests/chaos/servers/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy --ignore-missing-imports tests/support/net/machines.py \
        tests/chaos/soak/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/support/net/machines.py tests/system/discovery/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/chaos/runner/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy tests/system/frozen/*.py
    MYPYPATH=tests/system/private:tests/support/net mypy --strict --no-error-summary --cache-dir build/mypy \
        --explicit-package-bases tests/system/private
    mypy --strict --no-error-summary --cache-dir build/mypy tests/project/deploy/counter.py \
        tests/project/deploy/kubernetes/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy scripts/check/*.py scripts/docs/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy bench/savina/*.py
    mypy --strict --no-error-summary --cache-dir build/mypy bench/counts/run.py
    mypy --strict --no-error-summary --cache-dir build/mypy bench/neighbours/run.py
    ;;
*)
    echo "usage: python.sh lint | types" >&2
    exit 2
    ;;
esac
