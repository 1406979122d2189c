# An image with the program, of Debian packages that are made in it:
#
#   docker build -t mesh -f deploy/docker/Dockerfile .
#
# It has no modules. An image of yours has:
#
#   FROM mesh
#   COPY game.so /modules/
FROM debian:bookworm-slim AS build
WORKDIR /src
COPY scripts/deps.sh scripts/
RUN scripts/deps.sh packages
COPY . .
RUN apt-get update && apt-get install -y --no-install-recommends make && make deb

FROM debian:bookworm-slim
COPY --from=build /src/build/deb/libmesh0_*.deb /src/build/deb/mesh_*.deb /tmp/packages/
RUN apt-get update \
    && apt-get install -y --no-install-recommends /tmp/packages/*.deb libsqlite3-0 libpq5 libcurl4 ca-certificates \
    && rm -rf /tmp/packages /var/lib/apt/lists/*
USER 10001:10001
EXPOSE 4370 8080
ENTRYPOINT ["mesh"]
CMD ["run", "--config", "/etc/mesh/mesh.yml"]
