#!/bin/sh
# Packs the cluster's images into a new FOLDER, from an installation of BUILD and this machine's libraries.
#
#   images.sh BUILD FOLDER
#
#   game:1, game:2    mesh, with the module of `mesh new game --live` and those of counters.c
#   game:bad          the same with a module that does not load
#   pause:1           the process that holds a pod's namespaces
#
# The part `image` tests the Dockerfile, whose build takes much longer.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$2/scratch"
images=$(cd "$2" && pwd)
cmake --install "$1" --prefix "$images/scratch/installed" >/dev/null
cd "$images/scratch"

# pack ROOT PROGRAM NAMES: writes an image of one layer, in the format of `docker save`. NAMES is a JSON array.
pack() {
    tar -C "$1" --owner=0 --group=0 --mode=a+rX -cf layer.tar .
    cat >config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux",
 "config": {"User": "10001:10001", "Env": ["PATH=/usr/bin"], "Entrypoint": ["$2"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d ' ' -f 1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": $3, \"Layers\": [\"layer.tar\"]}]" >manifest.json
    tar -cf "$images/$1.tar" manifest.json config.json layer.tar
}

# module OUTPUT SOURCE…
module() {
    cc -shared -fPIC -I installed/include -o "$@"
}

mkdir pause
echo 'int pause(void); int main(void) { for (;;) pause(); }' >pause.c
cc -static -o pause/pause pause.c
pack pause /pause '["pause:1"]'

mkdir -p good/usr/bin good/etc good/modules good/tmp
cp -L installed/bin/mesh /bin/sh /usr/bin/install /bin/sleep good/usr/bin
loaded=$(ldconfig -p | awk '$1 == "libpq.so.5" || $1 == "libgcc_s.so.1" { print $NF }') # at run time
# shellcheck disable=SC2086 # a list of words
{ echo "$loaded" && ldd good/usr/bin/* $loaded | grep -oP '\s\K/\S+'; } | sort -u | xargs cp -L --parents -t good
echo 'mesh:x:10001:10001::/var/lib/mesh:/usr/sbin/nologin' >good/etc/passwd
echo 'hosts: files dns' >good/etc/nsswitch.conf
installed/bin/mesh new game --live >new.log 2>&1 || { cat new.log >&2 && exit 1; }
module good/modules/game.so game/game.c
module good/modules/counters.so "$here/counters.c"
pack good mesh '["game:1", "game:2"]'

mv good bad
echo 'void absent(void); void (*used)(void) = absent;' >absent.c
module bad/modules/game.so game/game.c absent.c
pack bad mesh '["game:bad"]'
rm -rf "$images/scratch"
