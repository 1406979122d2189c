mesh_sources(
    web_stream.c
    web_url.c)
