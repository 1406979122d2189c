defmodule Mixed.Member do
  @moduledoc """
  An Elixir node of the scenario. It runs the packages Mesh and libcluster if ERL_LIBS points to them, and otherwise
  the emulation in mesh_peer.exs and `Node.connect/1`.
  """
  @compile {:no_warn_undefined, [Mesh.Supervisor, Cluster.Supervisor]}

  @doc "Starts Mesh with so many shards, connects to the nodes, says so, and stays."
  @spec main([String.t()]) :: no_return
  def main([shards | names]) do
    Application.put_env(:mesh, :shards, String.to_integer(shards))
    Logger.configure(level: :warning)
    {:ok, _} = Mesh.Supervisor.start_link([])
    connect(Enum.map(names, &String.to_atom/1))
    IO.puts("#{node()} is ready")
    Process.sleep(:infinity)
  end

  @spec connect([node]) :: term
  defp connect(nodes) do
    if Code.ensure_loaded?(Cluster.Supervisor) do
      {:ok, _} = Application.ensure_all_started(:libcluster)
      {:ok, _} = Cluster.Supervisor.start_link([[all: [strategy: Cluster.Strategy.Epmd, config: [hosts: nodes]]]])
    else
      Enum.each(nodes, &Node.connect/1)
    end
  end
end

defmodule Echo do
  @moduledoc "The same as in C: examples/plugin/greeter.c."
  use GenServer

  @spec start_link(String.t(), term) :: GenServer.on_start()
  def start_link(id, _init_arg), do: GenServer.start_link(__MODULE__, id)

  @impl true
  def init(id), do: {:ok, id}

  @impl true
  def handle_call(message, _from, id), do: {:reply, message, id}
end
