# The public interface of the HTTP server and its WebSockets, in their library.
target_sources(mesh_http PRIVATE gateway.c)
