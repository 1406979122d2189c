# The Elixir node of cli_elixir_default_test.sh. It runs the package Mesh if ERL_LIBS points to it, and otherwise
# mesh_peer.exs. Its arguments are the program `mesh`, and the number of nodes that should serve the capability.
Code.ensure_loaded?(Mesh) or Code.require_file("mesh_peer.exs", __DIR__)

defmodule Default do
  @c :"c@127.0.0.1"

  @spec main([String.t()]) :: :ok
  def main([program, count]) do
    Logger.configure(level: :warning)
    {:ok, _} = Mesh.Supervisor.start_link([])
    true = Node.connect(@c)
    await([@c], fn -> Mesh.nodes_for(:scores) end)
    {:ok, pid, _} = GenServer.call({:mesh, @c}, {:call, :scores, Score, "ada", {:add, 0}}, :infinity)
    IO.puts("stop: #{try_stop(pid)}")
    :ok = Mesh.register_capabilities([:scores])
    serving = Enum.take([@c, node()], -String.to_integer(count))
    await(serving, fn -> :erpc.call(@c, Mesh, :nodes_for, [:scores]) end)
    await(serving, fn -> Enum.sort(Mesh.nodes_for(:scores)) end)
    # The views of the nodes differ until each has handled the other's announcement.
    await(false, fn -> capabilities(program) =~ "views differ" end)
    IO.write(capabilities(program))
  end

  @spec capabilities(String.t()) :: String.t()
  defp capabilities(program) do
    {output, 0} = System.cmd(program, ["capabilities", "--node", "#{@c}"])
    output
  end

  @spec try_stop(pid) :: :ok | :failed
  defp try_stop(pid) do
    GenServer.stop(pid)
  catch
    _, _ -> :failed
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

Default.main(System.argv())
