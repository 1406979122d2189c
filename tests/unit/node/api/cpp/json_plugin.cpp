// Two versions of a plugin, in which a type of the same name has different fields.
#include <mesh/cpp/json.hpp>

struct event {
#ifdef SECOND
    std::vector<std::string> id;
#else
    int id = 0;
#endif
};
MESH_FIELDS(event, id);

// Returns whether the document fits, and is written back as it came.
extern "C" __attribute__((visibility("default"))) bool json_plugin_echoes(const char *json);

bool json_plugin_echoes(const char *json)
{
    event read;
    return mesh::try_from_json(json, read) == mesh::json_status::ok && mesh::to_json(read) == json;
}
