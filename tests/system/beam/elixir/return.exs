# The Elixir node of cli_elixir_return_test.sh. It runs the package Mesh if ERL_LIBS points to it, and otherwise
# mesh_peer.exs.
Code.ensure_loaded?(Mesh) or Code.require_file("mesh_peer.exs", __DIR__)

defmodule Return do
  @ids Enum.map(1..8, &to_string/1)
  @running [:memory, :stored]
  @all [:absent | @running]

  @spec main() :: :ok
  def main do
    Logger.configure(level: :warning)
    Application.put_env(:mesh, :shards, 16)
    {:ok, _} = Mesh.Supervisor.start_link([])
    for capability <- @running, do: true = Node.connect(c(capability))
    for capability <- @running, do: await([c(capability)], fn -> Mesh.nodes_for(capability) end)
    for capability <- @running, id <- @ids, do: 100 = add(capability, id, 100)

    :ok = Mesh.register_capabilities(@all)
    IO.puts("registered")
    await(true, fn -> c(:absent) in Node.list() end)
    for capability <- @all, do: await_nodes(capability, [c(capability), node()])
    moved = for capability <- @all, id <- @ids, owner(capability, id) == node(), do: {capability, id}
    true = length(moved) in 3..21

    # The node `absent` has served nothing for a while, so even the ids that it has now are outdated.
    for id <- @ids, owner(:absent, id) != node(), do: 0 = add(:absent, id, 0)
    :ok = Mesh.register_capabilities([:web])
    for capability <- @all, do: await_nodes(capability, [c(capability)])

    for capability <- @all, id <- @ids do
      expected = if capability == :absent or {capability, id} in moved, do: 0, else: 100
      {^capability, ^id, ^expected} = {capability, id, add(capability, id, 0)}
    end

    :ok
  end

  @spec c(atom) :: node
  defp c(capability), do: :"#{capability}@127.0.0.1"

  @spec owner(atom, String.t()) :: node
  defp owner(capability, id) do
    {:ok, owner} = Mesh.owner_node(Mesh.shard_for(id), capability)
    owner
  end

  @spec add(atom, String.t(), integer) :: integer
  defp add(capability, id, by) do
    {:ok, _, total} = GenServer.call({:mesh, c(capability)}, {:call, capability, Score, id, {:add, by}}, :infinity)
    total
  end

  @spec await_nodes(atom, [node]) :: :ok
  defp await_nodes(capability, nodes) do
    await(Enum.sort(nodes), fn -> Enum.sort(:erpc.call(c(capability), Mesh, :nodes_for, [capability])) end)
    await(Enum.sort(nodes), fn -> Enum.sort(Mesh.nodes_for(capability)) end)
  end

  @spec await(term, (() -> term), integer) :: :ok
  defp await(wanted, look, until \\ System.monotonic_time(:second) + 100) do
    case look.() do
      ^wanted ->
        :ok

      other ->
        if System.monotonic_time(:second) > until, do: raise("expected #{inspect(wanted)}, got #{inspect(other)}")
        Process.sleep(20)
        await(wanted, look, until)
    end
  end
end

Return.main()
