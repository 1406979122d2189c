defmodule Mixed.Member do
  @moduledoc """
  An Elixir node of the scenario. It runs the packages Mesh and libcluster if ERL_LIBS points to them, and otherwise
  the emulation in mesh_peer.exs and `Node.connect/1`.
  """
  @compile {:no_warn_undefined, [Mesh, Mesh.Supervisor, Mesh.Actors.ActorOwnerSupervisor, Cluster.Supervisor]}
  @reconnect_ms 1000

  @doc "Starts Mesh with so many shards, connects to the nodes that run, says so, and stays."
  @spec main([String.t()]) :: no_return
  def main([shards | names]) do
    Application.put_env(:mesh, :shards, String.to_integer(shards))
    Logger.configure(level: :error)
    {:ok, _} = Mesh.Supervisor.start_link([])
    connect(Enum.map(names, &String.to_atom/1))
    IO.puts("#{node()} is ready")
    Process.sleep(:infinity)
  end

  @spec connect([node]) :: term
  defp connect(nodes) do
    if Code.ensure_loaded?(Cluster.Supervisor) do
      topology = [strategy: Cluster.Strategy.Epmd, config: [hosts: nodes, timeout: @reconnect_ms]]
      {:ok, _} = Application.ensure_all_started(:libcluster)
      {:ok, _} = Cluster.Supervisor.start_link([[all: topology]])
    else
      Enum.each(nodes, &Node.connect/1)
      :timer.apply_interval(@reconnect_ms, Enum, :each, [nodes, &Node.connect/1])
    end
  end

  @doc """
  Waits until no pass over the shards runs or waits, and makes a last one. A pass that finds the lock taken sleeps for
  up to eight seconds, so a free lock does not show that the rebalancing has ended.
  """
  @spec finish_passes() :: :ok
  def finish_passes do
    lock = {{Mesh.Actors.ActorOwnerSupervisor, :sync_shards, node()}, self()}
    sleeps? = &match?({_, {:global, :random_sleep, _}}, Process.info(&1, :current_function))

    if :global.trans(lock, &node/0, [node()], 0) == :aborted or Enum.any?(Process.list(), sleeps?),
      do: with(:ok <- Process.sleep(100), do: finish_passes()),
      else: Mesh.Actors.ActorOwnerSupervisor.sync_shards()
  end

  @doc """
  Starts callers that call a capability through `Mesh.call/1` until `outcomes/1`. One of them keeps a handler busy for
  `slow_ms` at a time, unless that is 0.
  """
  @spec load(atom, pos_integer, non_neg_integer) :: [pid]
  def load(capability, callers, slow_ms) do
    for n <- 1..callers do
      {family, payload} = if n == 1 and slow_ms > 0, do: {"slow", {:sleep, slow_ms}}, else: {"id", n}
      spawn(fn -> repeat(%{module: Sleeper, payload: payload, capability: capability}, family, %{}) end)
    end
  end

  @doc "Ends the callers, and counts their results: `:ok`, or the beginning of an error."
  @spec outcomes([pid]) :: %{optional(:ok | String.t()) => pos_integer}
  def outcomes(callers) do
    Enum.each(callers, &send(&1, {:report, self()}))

    Enum.reduce(callers, %{}, fn caller, all ->
      receive do
        {^caller, counts} -> Map.merge(all, counts, fn _, a, b -> a + b end)
      after
        20_000 -> raise "a caller does not return"
      end
    end)
  end

  @spec repeat(map, String.t(), map) :: term
  defp repeat(fields, family, counts) do
    receive do
      {:report, to} -> send(to, {self(), counts})
    after
      0 -> repeat(fields, family, Map.update(counts, outcome(fields, "#{family}_#{:rand.uniform(3000)}"), 1, &(&1 + 1)))
    end
  end

  @spec outcome(map, String.t()) :: :ok | String.t()
  defp outcome(%{payload: payload} = fields, id) do
    case Mesh.call(struct!(Mesh.Request, Map.put(fields, :id, id))) do
      {:ok, _pid, ^payload} -> :ok
      other -> other |> inspect() |> String.slice(0, 48)
    end
  catch
    :exit, reason -> "exit " <> String.slice(inspect(reason), 0, 48)
  end
end

defmodule Sleeper do
  @moduledoc "The same as in C: tests/chaos/modules/sleeper.c."
  use GenServer

  @spec start_link(String.t(), term) :: GenServer.on_start()
  def start_link(id, _init_arg), do: GenServer.start_link(__MODULE__, id)

  @impl true
  def init(id), do: {:ok, id}

  @impl true
  def handle_call(message, _from, id) do
    with {:sleep, ms} <- message, do: Process.sleep(ms)
    {:reply, message, id}
  end
end

defmodule Echo do
  @moduledoc "The same as in C: examples/plugin/greeter.c."
  defdelegate start_link(id, init_arg), to: Sleeper
end
