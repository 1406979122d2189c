# Two images: mesh-builder compiles modules, and mesh runs them. `mesh new` writes a Dockerfile that uses both, and
# docs/containers.md describes them.
#
#   docker build -f deploy/docker/Dockerfile -t mesh-builder --target builder .
#   docker build -f deploy/docker/Dockerfile -t mesh .
FROM debian:bookworm-slim AS tools
WORKDIR /src
COPY scripts/deps.sh /tmp/
RUN /tmp/deps.sh packages

FROM tools AS build
COPY . .
RUN make deb

FROM tools AS builder
COPY --from=build /src/build/deb/*.deb /tmp/packages/
RUN apt-get update \
    && apt-get install -y --no-install-recommends /tmp/packages/*.deb \
    && rm -rf /tmp/packages /var/lib/apt/lists/*

FROM debian:bookworm-slim
COPY --from=build /src/build/deb/libmesh1_*.deb /src/build/deb/mesh_*.deb /tmp/packages/
# The data folder belongs to group 0, which Docker and OpenShift give to a uid that the image does not know.
RUN groupadd --gid 10001 mesh \
    && useradd --uid 10001 --gid mesh --home-dir /var/lib/mesh --shell /usr/sbin/nologin --no-log-init mesh \
    && apt-get update \
    && apt-get install -y --no-install-recommends /tmp/packages/*.deb libpq5 libcurl4 ca-certificates tzdata \
    && rm -rf /tmp/packages /var/lib/apt/lists/* \
    && install -d -m 755 /etc/mesh /modules \
    && install -d -m 770 -o mesh -g 0 /var/lib/mesh
COPY deploy/docker/entrypoint.sh /usr/local/bin/mesh-entrypoint
RUN chmod 755 /usr/local/bin/mesh-entrypoint
USER 10001:10001
VOLUME /var/lib/mesh
EXPOSE 4370 8080 4000
ENTRYPOINT ["mesh-entrypoint"]
CMD ["run", "--config", "/etc/mesh/mesh.yml"]
