mesh_sources(
    web_stream.c
    web_url.c)
mesh_helper_sources(web_client.c web_curl.c)
