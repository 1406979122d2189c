# WebSockets that speak Phoenix Channels, in the library of the HTTP server. They use only the public API.
target_sources(mesh_http PRIVATE
    channel.c
    frame.c
    handshake.c
    hub.c
    message.c
    private_route.c
    room.c
    server.c
    socket.c)
