# An Elixir node of the mixed cluster demo (demo_beam.c). It runs the stand-in for Elixir Mesh, serves greetings, and
# calls the greeters written in Elixir and in C.
#
#   MESH_COOKIE=COOKIE elixir --name elixir_1@127.0.0.1 demo_beam.exs NODE...
#
# Prints "up" when Mesh has started. After one line of input it connects to the nodes, and prints "ready" when it sees
# two of each kind. (It must not connect earlier: Elixir nodes wait only two seconds for Mesh on a new peer before they
# give up announcing their capabilities.) After a second line it starts calling, and every 100 ms prints a line per
# node: "CAPABILITY NODE CALLS", with "-" for failed calls. Exits when its input ends.
Code.require_file("mesh_peer.exs", __DIR__)
Logger.configure(level: :none)

# Other users could read a cookie on the command line.
Node.set_cookie(String.to_atom(System.fetch_env!("MESH_COOKIE")))

# The same as in C: examples/plugin/greeter.c.
defmodule Greeter do
  use GenServer
  def start_link(_id, _init_arg), do: GenServer.start_link(__MODULE__, 0)
  def init(visits), do: {:ok, visits}
  def handle_call({:greet, name}, _from, visits), do: {:reply, {:hello, name, visits + 1}, visits + 1}
end

defmodule Demo do
  alias Mesh.Cluster.Rebalancing

  @kinds [:elixir, :native]
  @callers 8
  @ids 500
  @pause_ms 10
  @patience_ms 100_000

  def main(nodes) do
    Mesh.Supervisor.start()
    IO.puts("up")
    IO.gets("")
    await(fn -> Enum.all?(nodes, &(Node.connect(&1) == true)) end)
    register()
    await(fn -> Enum.all?(@kinds, &(length(Mesh.nodes_for(&1)) == 2)) end)
    :ets.new(:served, [:named_table, :public, write_concurrency: true])
    IO.puts("ready")
    IO.gets("")
    for caller <- 1..@callers, do: spawn(fn -> call(caller) end)
    spawn(&report/0)
    IO.gets("")
    System.halt(0)
  end

  # Elixir Mesh allows 10 s for starting the shards' owners, which a busy machine can exceed. The C nodes then complete
  # the registration.
  defp register do
    case Mesh.register_capabilities([:elixir]) do
      :ok -> :ok
      {:error, {:sync_shards_failed, [{_, {:badrpc, :timeout}} | _]}} -> await(fn -> Rebalancing.mode() == :active end)
    end
  end

  defp await(there, left_ms \\ @patience_ms) do
    unless there.() do
      if left_ms <= 0, do: raise("the other nodes are not there")
      Process.sleep(50)
      await(there, left_ms - 50)
    end
  end

  defp call(turn) do
    for kind <- @kinds do
      served = greet(kind, "visitor_#{rem(turn * 7, @ids)}")
      :ets.update_counter(:served, {kind, served}, 1, {{kind, served}, 0})
    end

    Process.sleep(@pause_ms)
    call(turn + @callers)
  end

  # Who has answered.
  defp greet(kind, id) do
    request = %Mesh.Request{module: Greeter, id: id, payload: {:greet, id}, capability: kind}

    case Mesh.call(request) do
      {:ok, pid, {:hello, ^id, visits}} when visits > 0 -> node(pid)
      _ -> :-
    end
  catch
    _, _ -> :-
  end

  defp report do
    IO.puts(for {{kind, served}, calls} <- :ets.tab2list(:served), do: "#{kind} #{served} #{calls}\n")
    Process.sleep(100)
    report()
  end
end

Demo.main(Enum.map(System.argv(), &String.to_atom/1))
