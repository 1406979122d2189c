defmodule Mixed.Census do
  @moduledoc "Calls every id from every node, and counts the processes that serve each id."
  @compile {:no_warn_undefined, Mesh}
  alias Mixed.Fleet

  @ids 100

  @typedoc "An id of a capability."
  @type key :: {atom, String.t()}
  @typedoc "The processes that have answered, and may still live."
  @type seen :: MapSet.t({key, pid})

  @spec ids() :: [String.t()]
  def ids, do: for(n <- 1..@ids, do: "id_#{n}")

  @doc "The processes that have answered within `timeout_ms`, and a line for each call that has failed."
  @spec call([Fleet.name()], [atom], pos_integer) :: {seen, [String.t()]}
  def call(names, capabilities, timeout_ms) do
    calls = for name <- names, capability <- capabilities, id <- ids(), do: {name, {capability, id}}
    results = each(calls, fn {name, {_, id} = key} -> {name, key, ask(name, key, id, timeout_ms)} end)
    {good, bad} = Enum.split_with(results, &match?({_, {_, id}, {:ok, _, id}}, &1))

    {MapSet.new(good, fn {_, key, {:ok, pid, _}} -> {key, pid} end),
     for({name, key, result} <- bad, do: "#{name} calls #{inspect(key)}: #{inspect(result, limit: 8)}")}
  end

  @spec living(seen, [Fleet.name()]) :: seen
  def living(seen, names) do
    nodes = Enum.map(names, &Fleet.node_of/1)
    alive? = fn pid -> node(pid) in nodes and :rpc.call(node(pid), Process, :alive?, [pid], 5000) == true end
    for {one, true} <- each(seen, &{&1, alive?.(elem(&1, 1))}), into: MapSet.new(), do: one
  end

  @doc """
  Leaves out the processes that Elixir Mesh has leaked: it can lose the entry of one that restarts while it is being
  stopped. No call reaches such a process, and nothing ends it.
  """
  @spec reachable(seen) :: seen
  def reachable(seen) do
    tables =
      for name <- Fleet.running("e"), node = Fleet.node_of(name), into: %{} do
        {node, MapSet.new(:erpc.call(node, Mesh.Actors.ActorTable, :entries, []), &elem(&1, 1))}
      end

    MapSet.filter(seen, fn {_, pid} -> not is_map_key(tables, node(pid)) or pid in tables[node(pid)] end)
  end

  @doc "A line for each id with more than one process."
  @spec doubled(seen) :: [String.t()]
  def doubled(seen) do
    for {key, [_, _ | _] = nodes} <- Enum.group_by(seen, &elem(&1, 0), &node(elem(&1, 1))),
        do: "#{inspect(key)} lives on #{inspect(nodes)}"
  end

  @doc "Calls an id from a node, in the way of its language."
  @spec ask(Fleet.name(), key, term, pos_integer) :: term
  def ask("c" <> _ = name, {capability, id}, payload, timeout_ms) do
    request = {:call, capability, Sleeper, id, payload, nil, timeout: timeout_ms}
    GenServer.call({:mesh, Fleet.node_of(name)}, request, timeout_ms + 1000)
  catch
    :exit, reason -> {:exit, reason}
  end

  def ask("e" <> _ = name, {capability, id}, payload, timeout_ms) do
    request = struct!(Mesh.Request, module: Sleeper, id: id, payload: payload, capability: capability)
    :rpc.call(Fleet.node_of(name), Mesh, :call, [request], timeout_ms)
  end

  @spec each(Enumerable.t(), (term -> result)) :: [result] when result: var
  defp each(all, function) do
    for {:ok, result} <- Task.async_stream(all, function, max_concurrency: 2000, timeout: :infinity), do: result
  end
end
