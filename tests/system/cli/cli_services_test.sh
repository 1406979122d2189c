#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the settings of services and secrets, in the file, in flags and in variables. Nothing is connected to.
#   cli_services_test.sh MESH
. "$(dirname "$0")/../../support/lib.sh"
port=$(free_ports 1)
cd "$dir" || exit
mkdir app
echo s3cret >app/key.txt
printf 's3cret\nA: b\n' >app/lines.txt
: >app/empty.txt
: >app/ca.pem

hides_secret() {
    ! grep -q s3cret out err || fail "a secret is shown"
}

cat >app/mesh.yml <<'YAML'
services:
  model: {url: "https://model.test", bearer: model-key, max-transfers: 200}
  other:
    url: ${OTHER_URL:-https://other.test/v1,s3cret/s3cret}
    max_transfers: 1_000
    ca: ca.pem
    secret-headers: {x-api-key: hook-key}
    headers:
      accept: a, b \ s3cret
secrets:  {model-key: key.txt, hook-key: key.txt}
fetch-allow: [127.0.0.0/8, "::1"]
YAML
run 0 "$program" check-config --strict app/mesh.yml
[ ! -s err ] || fail "a warning about good settings"
has '^secrets +model-key=key.txt hook-key=key.txt +app/mesh.yml:10$'
has '^services +model,url=https://model.test,bearer=model-key,max-transfers=200 other,url=https://other.test/\(not shown\),max'
hides_secret
run 0 "$program" check-config --json app/mesh.yml
hides_secret

"$program" run --config app/mesh.yml --log-level debug >out 2>err &
pid=$!
await grep -q 'is ready' out
kill -TERM $pid
wait $pid || fail "the node has failed"
hides_secret

# ---- Flags and variables

: >none.yml
run 0 "$program" check-config --strict none.yml --secret k=app/key.txt --fetch-allow 10.0.0.0/8 \
    --service 'a,url=http://a.test,basic=k,headers.Accept=b\, c' --service b,url=http://b.test
has '^services +a,url=http://a.test,basic=k,\(not shown\) b,url=http://b.test +--service$'
run 0 env MESH_SECRETS='k=app/key.txt,l=app/key.txt' \
    MESH_SERVICES='a,url=http://a.test,headers.A=b\ c b,url=http://b.test,bearer=l' \
    "$program" check-config --strict none.yml
has '^services +a,url=http://a.test,\(not shown\) b,url=http://b.test,bearer=l +MESH_SERVICES$'
run 2 "$program" run --service a,url=http://u:s3cret@a.test
has_error '^mesh run: --service: a: the URL must not contain credentials$'
hides_secret
run 2 "$program" run --secret s3cret
has_error '^mesh run: --secret: expected NAME=FILE$'
hides_secret
run 2 env MESH_SERVICES=a "$program" run
has_error '^mesh run: MESH_SERVICES: a service needs a url$'

# ---- Mistakes in the file

# refused TEXT PATTERN: a node refuses the file, and so does check-config.
refused() {
    printf '%b\n' "$1" >app/bad.yml
    run 2 "$program" run --config app/bad.yml
    has_error "^app/bad.yml:$2"
    hides_secret
    run 2 "$program" check-config --strict app/bad.yml
    hides_secret
}
service='secrets: {k: key.txt, l: lines.txt}\nservices:\n  a:\n    url: http://a.test\n'
refused "$service    baerer: k" '5: services: expected url, bearer, .*, got "baerer"'
refused "$service    url: http://b.test" '5: services: url: given twice'
refused "$service    max-transfers: 0" '5: services: max-transfers: expected a number from 1'
refused "$service    headers: [a]" '5: services: headers: expected a mapping'
refused "$service    bearer:" '5: services: expected a name or a value'
refused "$service    bearer: m" '3: services: a: unknown secret m'
refused "$service    bearer: l" '3: services: a: the secret l has a line break'
refused "$service    headers: {Host: b}" '3: services: a: the header Host'
refused "$service  a: {url: 'http://b.test'}" '5: services: a: the name a is given twice'
refused "$service  b: http://b.test" '5: services: expected options such as'
refused "$service  b:\n    url: b.test" '6: services: the URL must begin with http'
refused "$service  b:\n    url: https://u:s3cret@b.test" '6: services: the URL must not contain credentials'
refused "$service  b: {url: 'https://b.test', ca: none.pem}" '5: services: b: none.pem: No such file'
refused 'secrets:\n  k: key.txt\n  k: lines.txt' '3: secrets: k: the name is given twice'
refused 'secrets:\n  k: key.txt\n  l: empty.txt' '3: secrets: l: app/empty.txt is empty'
refused 'fetch-allow: [localhost]' '1: fetch-allow: range 1: expected an address'
refused 'secrets:\n  k: none.txt' '2: secrets: k: none.txt: No such file'

# The node may run on another machine, so a missing file is only a warning here. A mistake is not.
run 0 "$program" check-config app/bad.yml
has_error 'secrets: warning: k: none.txt: No such file'
run 2 "$program" check-config app/bad.yml --service a,url=http://a.test,bearer=m

# ---- A key in a URL's path, or in place of a name or a file

url=https://a.test/T01/s3cret
refused "services:\n  a: $url" '2: services: expected options such as'
refused "services: $url" '1: services: '
refused "services:\n  a: {$url}" '2: services: '
refused "$service    basic: me:s3cret" '3: services: a: unknown secret \(not shown\)'
refused 'secrets:\n  k: "s3cret\\n"' '2: secrets: '
for value in s3cret /s3cret a/s3cret+b== SG.s3cret.x $url.json; do
    refused "secrets:\n  k: $value" '2: secrets: k: \(not shown\): No such file'
    run 0 "$program" check-config --json app/bad.yml
    hides_secret
done

# never_shown FLAG...: a node refuses the flags, and neither it nor check-config repeats the secret.
never_shown() {
    ! timeout 100 "$program" run "$@" >out 2>err || fail "a node accepts $*"
    hides_secret
    "$program" check-config none.yml "$@" >out 2>err || true
    hides_secret
}
never_shown --service a,url=$url --service a,url=$url
never_shown --service a url=$url
never_shown --service a,url=https://a.test,cert=app/ca.pem,key=s3cret
never_shown --service a,url=https://a.test,cert=s3cret # this file may hold the key
never_shown --secret k=s3cret --secret k=s3cret
never_shown --name a@127.0.0.1 --cookie-file s3cret
never_shown --name a@127.0.0.1 --listen 127.0.0.1 --no-epmd --port "$port" --cookie c \
    --tls-cert app/key.txt --tls-ca app/key.txt --tls-key s3cret
never_shown --otlp "https://127.0.0.1:$port" --otlp-cert app/ca.pem --otlp-key s3cret
never_shown --otlp "https://127.0.0.1:$port" --otlp-cert s3cret
never_shown --http "127.0.0.1:$port" --http-token-file s3cret
never_shown --public "127.0.0.1:$port" --public-module M --jwt-key-file s3cret
run 1 "$program" token ada --create-key --jwt-key-file a/s3cret+b==
hides_secret
