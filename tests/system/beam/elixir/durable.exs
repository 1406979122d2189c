# The Elixir node of cli_elixir_durable_test.sh. It runs the package Mesh if ERL_LIBS points to it, and otherwise
# mesh_peer.exs. Its argument is the program `mesh`.
Code.ensure_loaded?(Mesh) or Code.require_file("mesh_peer.exs", __DIR__)

defmodule Durable do
  @c :"c@127.0.0.1"

  @spec main([String.t()]) :: :ok
  def main([program]) do
    Logger.configure(level: :warning)
    {:ok, _} = Mesh.Supervisor.start_link([])
    true = Node.connect(@c)
    await([@c], fn -> Mesh.nodes_for(:saved) end)
    for id <- 1..6, do: 100 = call(:fresh, id, {:deposit, 100})

    :ok = Mesh.register_capabilities([:saved, :fresh, :chat])
    await([@c, node()], fn -> :erpc.call(@c, Mesh, :nodes_for, [:chat]) end)
    for capability <- [:saved, :fresh], id <- 1..6, do: 100 = call(capability, id, :balance)

    for command <- [["capabilities"], ["nodes"], ["nodes", "--json"], ["ring", "chat"], ["top", "--once"]] do
      {output, 0} = System.cmd(program, command ++ ["--node", "#{@c}"])
      IO.write(output)
    end
  end

  # A call that the C node routes.
  @spec call(atom, integer, term) :: term
  defp call(capability, id, message) do
    {:ok, _pid, reply} = GenServer.call({:mesh, @c}, {:call, capability, Account, "#{id}", message}, :infinity)
    reply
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

Durable.main(System.argv())
