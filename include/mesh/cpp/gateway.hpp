// The HTTP gateway of a node (mesh/gateway.h) in C++. It needs libmesh-gateway, so mesh.hpp does not include it.
#ifndef MESH_CPP_GATEWAY_HPP
#define MESH_CPP_GATEWAY_HPP

#include <mesh/cpp/node.hpp>
#include <mesh/gateway.h>

namespace mesh
{

// A mesh_gateway_options with size and the address set, and all other fields at their defaults.
struct gateway_options : mesh_gateway_options {
    explicit gateway_options(const char *address) noexcept : mesh_gateway_options{}
    {
        size = sizeof(mesh_gateway_options);
        http = address;
    }
};

// An owned gateway. Declare it after its node, so that it stops first.
class gateway
{
  public:
    gateway(node_ref of, const mesh_gateway_options &options)
    {
        mesh_reason reason;
        const int error = mesh_gateway_start(of.get(), &options, &gateway_, &reason);
        check(error, reason.text);
    }
    gateway(node_ref of, const char *address) : gateway(of, gateway_options(address))
    {
    }
    gateway(const gateway &) = delete;
    gateway &operator=(const gateway &) = delete;

    // Waits for the pending calls, each of which ends with its timeout at the latest.
    ~gateway()
    {
        while (mesh_gateway_stop(gateway_) == MESH_ESTUCK)
            continue;
    }

    // Returns the underlying handle, for use with the C API.
    mesh_gateway *get() const noexcept
    {
        return gateway_;
    }
    std::uint16_t port() const noexcept
    {
        return mesh_gateway_port(gateway_);
    }
    std::uint16_t public_port() const noexcept
    {
        return mesh_gateway_public_port(gateway_);
    }

  private:
    mesh_gateway *gateway_ = nullptr;
};

} // namespace mesh

#endif
