mesh_helper_sources(web_client.c web_curl.c)
mesh_sources(
    traceparent.c
    web_address.c
    web_engine.c
    web_job.c
    web_stream.c
    web_trust.c
    web_url.c)
