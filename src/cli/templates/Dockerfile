# README.md says how to build the images mesh-builder and mesh, and how to run this one.
FROM mesh-builder AS build
COPY . .
RUN @TEST@
RUN { cat mesh.yml && echo && cat image.yml; } >merged.yml

FROM mesh
COPY --from=build /src/@OUT@@NAME@.so /modules/
COPY --from=build --chown=mesh:0 /src/merged.yml /etc/mesh/mesh.yml
