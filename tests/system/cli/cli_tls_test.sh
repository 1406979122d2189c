#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests mesh certificates, nodes that use its files through flags, variables and YAML, and a node without TLS.
#   cli_tls_test.sh MESH
. "$(dirname "$0")/../../support/lib.sh"

use_private_epmd
export MESH_COOKIE=secret
cd "$dir" || exit

run 2 "$program" certificates
has_error '^mesh certificates: expected a host$'
run 2 "$program" certificates ca
run 2 "$program" certificates ../a
run 2 "$program" certificates 127.0.0.1 --days 0
run 1 "$program" certificates 127.0.0.1 --folder none
has_error '^mesh certificates: --folder: none: No such file or directory$'

mkdir made
install -m 644 /dev/null made/ca.key.new
run 0 "$program" certificates '127.0.0.1,*.one.test' two.test --folder made
has_line "$dir/made/127.0.0.1.pem"
[ "$(stat -c %a made/ca.key made/127.0.0.1.key | sort -u)" = 600 ] || fail "others can read the keys"
cp made/ca.pem made/127.0.0.1.pem .
cp made/127.0.0.1.key previous.key
mkdir made/127.0.0.1.pem.new
run 1 "$program" certificates 127.0.0.1 --folder made
cmp -s made/127.0.0.1.key previous.key || fail "a failed renewal has replaced the key"
rmdir made/127.0.0.1.pem.new
run 0 "$program" certificates 127.0.0.1 --folder made --days 30
cmp -s ca.pem made/ca.pem || fail "there is another authority"
! cmp -s 127.0.0.1.pem made/127.0.0.1.pem || fail "the certificate is the old one"

# Three settings, or none; and a certificate for the host.
run 2 "$program" run --name a@127.0.0.1 --tls-ca made/ca.pem
has_error '^mesh run: --tls-ca: requires tls-key$'
run 2 "$program" run --name a@127.0.0.2 --tls-ca made/ca.pem --tls-cert made/127.0.0.1.pem --tls-key made/127.0.0.1.key
has_error 'made/127\.0\.0\.1\.pem: the certificate is not for 127\.0\.0\.2, the host in the node.s name$'

run 2 "$program" run --name a@127.0.0.1 --may-call bank
has_error '^mesh run: --may-call: expected CAPABILITY=NAME, where NAME is a name in a certificate, got "bank"$'
run 2 "$program" run --name a@127.0.0.1 --may-call bank=web
has_error 'may_call, may_serve: expected tls_cert as well'

# The paths in the file are relative to it.
cat >made/mesh.yml <<YAML
name: a@127.0.0.1
tls-cert: 127.0.0.1.pem
tls-key: 127.0.0.1.key
tls-ca: ca.pem
YAML
"$program" run --config made/mesh.yml >a.out 2>a.err &
await grep -q 'is ready' a.out
MESH_TLS_CERT=made/127.0.0.1.pem MESH_TLS_KEY=made/127.0.0.1.key MESH_TLS_CA=made/ca.pem \
    "$program" run --name b@127.0.0.1 --connect a@127.0.0.1 --wait-for 1 >b.out 2>b.err &
await grep -q 'is ready; connected to 1 nodes' b.out

# Who has none is told, and so is the other.
"$program" run --name c@127.0.0.1 --connect a@127.0.0.1 >c.out 2>c.err &
await grep -q 'peer=a@127.0.0.1 why="the peer requires TLS, but this node has no certificate"' c.err
await grep -q 'peer="c@127.0.0.1" why="this node requires TLS, but the peer does not use it; .*allow-plain' a.err

# Commands ask in the same way; without the files they are told why they cannot.
run 0 "$program" nodes --config made/mesh.yml
has '^b@127\.0\.0\.1 +c +up '
run 0 "$program" nodes --node b@127.0.0.1 --tls-cert made/127.0.0.1.pem --tls-key made/127.0.0.1.key --tls-ca made/ca.pem
has '^a@127\.0\.0\.1 +c +up '
run 1 "$program" nodes --node a@127.0.0.1
has_error 'cannot connect to a@127\.0\.0\.1: the peer requires TLS, but this node has no certificate'

# So does each that has --node.
for command in $("$program" --help | sed -n 's/^  \([a-z-]*\)  .*/\1/p'); do
    run 0 "$program" "$command" --help
    ! grep -q '^  --node ' "$dir/out" || has '^  --tls-cert '
done
