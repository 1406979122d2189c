# A minimal Debian with an ordinary user who has sudo, as in `make test-fresh`. devcontainer.json installs Mesh in it.
#
# `mesh dev` listens on loopback. The editor's forwardPorts reaches that, because it connects from inside the container,
# as remoteUser or root, whom the node admits. A port published with `docker run -p` does not reach it.
FROM debian:bookworm
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git procps sudo
RUN useradd --create-home --shell /bin/bash dev && echo 'dev ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/dev
