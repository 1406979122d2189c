#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests that mesh check-config reports unusable files, and that no command prints a secret or asks for one.
#   cli_check_config_test.sh MESH MODULE DURABLE    shared objects without and with a durable module
. "$(dirname "$0")/../../support/lib.sh"
cp "$2" "$dir/good.so"
cp "$3" "$dir/durable.so"
cd "$dir" || exit

run 0 "$program" certificates 127.0.0.1
: >empty.yml
cat >good.yml <<YAML
name: a@127.0.0.1
cookie: mesh
modules: [good.so]
store: bank.db
tls-cert: 127.0.0.1.pem
tls-key: 127.0.0.1.key
tls-ca: ca.pem
YAML

# ---- Nested variables are an error only where they take effect

cat >nested.yml <<'YAML'
name: a@127.0.0.1
cookie: ${MESH_COOKIE:-${RELEASE_COOKIE}}
YAML
run 0 env MESH_COOKIE=mesh "$program" check-config nested.yml
run 0 "$program" check-config nested.yml --cookie mesh
run 2 env MESH_COOKIE= "$program" check-config nested.yml
has_error '^nested\.yml:2: cookie: .*variables cannot be nested$'

# ---- A relative store does not depend on the working directory

mkdir etc state
echo 'store: votes.db' >etc/votes.yml
# store_is PATH [VARIABLE=VALUE]
store_is() {
    expected=$1
    shift
    run 0 env -u STATE_DIRECTORY "$@" "$program" check-config "$dir/etc/votes.yml"
    has "^store  *$expected "
}
store_is "$dir/etc/votes.db"
store_is "$dir/state/votes.db" STATE_DIRECTORY="$dir/state:$dir/other"
store_is votes.db MESH_STORE=votes.db

# Release 0.6 has created the store in the working directory, or has found it next to the file.
: >votes.db
run 2 env -u STATE_DIRECTORY "$program" run --config etc/votes.yml
has_error '^etc/votes\.yml:1: store: .* means etc/votes\.db, but there is a store at /.*/votes\.db: write the absolute'
store_is "$dir/votes.db" STATE_DIRECTORY="$dir"
mv votes.db etc
store_is "$dir/etc/votes.db" STATE_DIRECTORY="$dir/state"
: >state/votes.db
run 2 env STATE_DIRECTORY="$dir/state" "$program" check-config etc/votes.yml
has_error 'means .*/state/votes\.db, but there is a store at .*/etc/votes\.db'

for address in 'dbname=votes' ecto://db/votes; do
    echo "store: $address" >etc/votes.yml
    store_is "$address"
done
# shellcheck disable=SC2016 # the variable must stay unexpanded
echo 'store: $(DATABASE_URL)' >etc/votes.yml
run 2 "$program" check-config etc/votes.yml
has_error 'nothing has expanded .\(DATABASE_URL\)'

# ---- Files

run 0 "$program" check-config --strict good.yml
has_error '^good\.yml:4: store: warning: .*/bank\.db does not exist; a node would create an empty store$'
[ ! -e bank.db ] || fail "the store was created"
: >bank.db
run 0 "$program" check-config --strict good.yml
[ ! -s err ] || fail "a warning about good files"
run 0 "$program" check-config --strict --quiet good.yml
[ ! -s out ] || fail "--quiet prints the settings"

# All problems are reported, and are errors only with --strict.
sed 's/good\.so/none.so, good.yml/; s|bank\.db|none/bank.db|; s/ca\.pem/none.pem/' good.yml >bad.yml
printf 'erlang-hosts: {file: .}\n' >>bad.yml
for mode in warning error; do
    if [ $mode = error ]; then
        run 2 "$program" check-config bad.yml --strict
    else
        run 0 "$program" check-config bad.yml
    fi
    has_error "^bad\.yml:3: modules: $mode: none\.so: No such file or directory\$"
    has_error "^bad\.yml:3: modules: $mode: good\.yml: not an ELF file"
    has_error "^bad\.yml:4: store: $mode: none/bank\.db: cannot create a store: its directory does not exist"
    has_error "^bad\.yml:7: tls-ca: $mode: none\.pem: No such file or directory\$"
    has_error "^bad\.yml:8: file: $mode: \.: Is a directory\$"
done
run 2 "$program" check-config --strict good.yml --name a@127.0.0.2
has_error '^good\.yml:5: tls-cert: error: 127\.0\.0\.1\.pem: the certificate is not for 127\.0\.0\.2'
run 2 "$program" check-config --strict empty.yml --connect a@127.0.0.1
has_error 'requires name or sname'

# The page is a folder.
run 0 "$program" check-config --strict empty.yml --http 127.0.0.1:8080 --http-page .
run 2 "$program" check-config --strict empty.yml --http 127.0.0.1:8080 --http-page good.yml
has_error 'http-page: error: good\.yml: cannot serve this folder: Not a directory$'

# A strict check refuses the modules that a node would refuse.
run 0 "$program" check-config --strict good.yml --module durable.so
run 0 "$program" check-config empty.yml --module durable.so
run 2 "$program" check-config --strict empty.yml --module durable.so
has_error 'error: durable\.so: module Account: .*store'
cp good.so twin.so
run 2 "$program" check-config --strict good.yml --module good.so --module twin.so
has_error 'error: twin\.so: module Greeter: already registered'
cp durable.so twin.so
mkdir temporary
run 2 env TMPDIR="$dir/temporary" "$program" check-config --strict good.yml --module durable.so --module twin.so
has_error 'error: twin\.so: module Account: already registered'
rmdir temporary || fail "the temporary store was left"
run 0 env TMPDIR="$dir/temporary" "$program" check-config --strict good.yml --module durable.so

# Root may read anything, except in a user namespace without its capabilities.
as_user() {
    if [ "$(id -u)" = 0 ]; then unshare --user "$@"; else "$@"; fi
}
if as_user true; then
    mkdir closed
    : >closed/bank.db
    chmod 555 closed
    chmod 0 good.so 127.0.0.1.key bank.db
    run 2 as_user "$program" check-config --strict good.yml
    has_error '^good\.yml:3: modules: error: good\.so: Permission denied$'
    has_error '^good\.yml:4: store: error: .*/bank\.db: cannot read and write it: Permission denied$'
    has_error '^good\.yml:6: tls-key: error: 127\.0\.0\.1\.key: Permission denied$'
    run 2 as_user "$program" check-config --strict empty.yml --store closed/bank.db
    has_error 'error: closed/bank\.db: cannot write in its directory: Permission denied$'
    chmod 700 closed good.so 127.0.0.1.key bank.db
else
    echo "skipped: unreadable files, which need a user namespace for root"
fi

# A problem that does not prevent a start is a warning, even with --strict.
run 0 "$program" certificates 127.0.0.1 --days 3
run 0 "$program" check-config --strict good.yml --store 'postgresql://db/bank?sslrootcert=none.pem'
has_error '^good\.yml:5: tls-cert: warning: TLS certificate expires soon: certificate, /CN=mesh node, 2'
has_error '^mesh check-config: --store: warning: sslrootcert: none\.pem: No such file or directory$'

# The collector's TLS files are first read by an export. The key may be in the certificate's file.
check_otlp() {
    run 0 "$program" check-config --strict empty.yml --otlp https://127.0.0.1:4318 "$@"
}
cat 127.0.0.1.pem 127.0.0.1.key >both.pem
check_otlp --otlp-ca ca.pem --otlp-cert both.pem
[ ! -s err ] || fail "a warning about good files for the collector"
check_otlp --otlp-ca ca.key --otlp-cert ca.pem --otlp-key 127.0.0.1.key
has_error '^mesh check-config: --otlp-ca: warning: ca\.key: no certificate found'
has_error '^mesh check-config: --otlp-key: warning: 127\.0\.0\.1\.key: the key does not match'
check_otlp --otlp-cert ca.pem
has_error '^mesh check-config: --otlp-cert: warning: ca\.pem: no private key found'
check_otlp --otlp-cert good.yml --otlp-key ca.key
has_error '^mesh check-config: --otlp-cert: warning: good\.yml: no certificate found'

# ---- Encrypted keys

for key in 127.0.0.1.key ca.key; do
    openssl pkey -in $key -aes128 -passout pass:x -out locked.key
    mv locked.key $key
done
chmod 600 127.0.0.1.key
run 2 "$program" check-config --strict good.yml
has_error '^good\.yml:6: tls-key: error: 127\.0\.0\.1\.key: the key is encrypted'
run 1 "$program" certificates 127.0.0.1
has_error 'ca\.key: the key is encrypted'
check_otlp --otlp-cert ca.pem --otlp-key ca.key
has_error 'otlp-key: warning: ca\.key: the key is encrypted'

# libpq reads its client key once a server has agreed to TLS.
perl -MIO::Socket::INET -e '
    alarm 100;
    $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1", Listen => 8) or die;
    syswrite STDOUT, $server->sockport . "\n";
    while ($client = $server->accept) { sysread $client, $request, 8; syswrite $client, "S"; push @open, $client }' >port &
await grep -q . port
run 1 "$program" run </dev/null \
    --store "host=127.0.0.1 port=$(cat port) sslmode=require gssencmode=disable sslcert=127.0.0.1.pem sslkey=127.0.0.1.key"
has_error 'if the key is encrypted, set sslpassword'
! grep -q 'pass phrase' err || fail "a prompt"

# ---- Secrets

# hides EXIT-CODE ARGUMENT…
hides() {
    wanted="$1"
    shift
    run "$wanted" "$program" "$@"
    ! grep -q 's3cr' out err || fail "a secret is printed: $*"
}
while read -r store; do
    hides 0 check-config empty.yml --store "$store"
done <<'STORES'
postgresql://db/bank?sslpassword=s3cr1&password=s3cr2
postgres://me:s3cr%40t@db/bank?%70assword=s3cret
host=db password = 'a\' s3cret' sslpassword=a\ s3cret
STORES
hides 0 check-config empty.yml --json --otlp-header 'X-Api: s3cret' --module https://me:s3cret@host/a.so
hides 2 check-config empty.yml --otlp https://me:s3cret@host
hides 2 check-config empty.yml --otlp me:s3cret@host
hides 2 check-config empty.yml --otlp 'host/v1?api_key=s3cret'
hides 2 check-config empty.yml --store "$(printf 'host=db password=s3cret\001')"
hides 2 check-config empty.yml --connect postgresql://me:s3cret@db
hides 2 check-config postgresql://me:s3cret@db/bank
hides 2 check-config 'host=db password=s3cret'
hides 2 run --config 'https://host/mesh.yml?token=s3cret'
hides 2 run --store host=db password=s3cret
hides 2 run --otlp-header X-Api: s3cret
hides 2 run postgresql://me:s3cret@db
hides 2 ids bank --store host=db Account password=s3cret password=s3cret
while read -r line; do
    printf '%s\nport: 1\n' "$line" >bad.yml
    hides 2 check-config bad.yml
    printf 'port: 1\n%s\nworkers: 1\n' "$line" >bad.yml
    hides 2 check-config bad.yml
done <<'LINES'
cookie:s3cret
cookie s3cret
store=postgresql://me:s3cret@db/bank
otlp-header:X-Api s3cret
LINES
has_error '"otlp-header:\(not shown\)"$'
printf 'store:postgresql://db/bank?password=s3cret\n' >bad.yml
hides 2 check-config bad.yml
