#!/bin/sh
# scripts/progress.sh reports a silent step, keeps the command's output whole, and returns its status. The command goes
# on only when it has seen that report, and `sleep` is replaced so that ticks are quick.
#   progress_test.sh ROOT
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
printf '#!/bin/sh\nexec %s 0.02\n' "$(command -v sleep)" >"$dir/sleep"
cat >"$dir/command" <<END
#!/bin/sh
echo "progress 1/2 first"
printf 'a line in '
for _ in \$(seq 3000); do
    if grep -q '^Work: 1 of 2, [0-9]* s\$' "$dir/out"; then
        echo 'two parts'
        exit 3
    fi
    sleep
done
END
chmod +x "$dir/sleep" "$dir/command"
status=0
PATH="$dir:$PATH" "$1/scripts/progress.sh" Work "$dir/command" >"$dir/out" || status=$?
cat "$dir/out"
[ "$status" -eq 3 ]
grep -qx 'a line in two parts' "$dir/out"
