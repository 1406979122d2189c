// The module of upgrade/types.sh. FINER_KEY changes the unit of its table's key, but no method's type: its start would
// record that, and the next build would rightly warn.
#include <mesh.hpp>

#ifdef FINER_KEY
using moment = std::chrono::system_clock::time_point;
#else
using moment = mesh::clock::time_point;
#endif

struct sensor {
    std::int64_t count = 0;
    mesh::table<moment, double> readings{"readings"};

    // Returns the number of readings according to the state, and according to the table.
    std::pair<std::int64_t, std::size_t> record(mesh::process &self)
    {
        count++;
        readings.put(moment(std::chrono::milliseconds(1800000000000 + count)), 0.5);
        self.tag("uptime", std::chrono::seconds(count * 1800));
        self.remind("prune", std::chrono::hours(24), &sensor::prune, std::int64_t{0});
        return {count, readings.all().rows().size()};
    }
    bool has(std::int64_t at) const
    {
        return readings.contains(moment(moment::duration(at)));
    }
    void prune(std::int64_t before)
    {
        readings.erase(readings.before(moment(moment::duration(before))));
    }
    std::string host(mesh::process &self) const
    {
        return self.node().name();
    }
};
MESH_FIELDS(sensor, count);
MESH_METHODS(sensor, record, has, prune, host);
MESH_TABLES(sensor, readings);
MESH_ACTOR(sensor, "Sensor", mesh::durable);
