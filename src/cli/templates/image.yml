# The settings that this project's image adds to mesh.yml. Variables such as MESH_STORE override them.
# At its first start, the container fills the secret files that are named here with random values.
name: @NAME@@127.0.0.1
cookie-file: /var/lib/mesh/.erlang.cookie
modules: [/modules/@NAME@.so]
store: /var/lib/mesh/@NAME@.db
wait-for-store: true

# The private port, for your servers and the dashboard.
http: 0.0.0.0:8080
http-token-file: /var/lib/mesh/http-token
