defmodule Mixed.Census do
  @moduledoc "Calls every id from every node, and counts the processes that serve each id."
  alias Mixed.Fleet

  @ids 200

  @typedoc "An id of a capability."
  @type key :: {atom, String.t()}
  @typedoc "The processes that have answered, and may still live."
  @type seen :: MapSet.t({key, pid})

  @doc "Who has answered, and a line for each call that has failed."
  @spec call([Fleet.name()], [atom]) :: {seen, [String.t()]}
  def call(names, capabilities) do
    calls = for name <- names, capability <- capabilities, n <- 1..@ids, do: {name, {capability, "id_#{n}"}}
    results = each(calls, fn {name, key} -> {name, key, ask(name, key)} end)
    {good, bad} = Enum.split_with(results, &match?({_, {_, id}, {:ok, _, id}}, &1))

    {MapSet.new(good, fn {_, key, {:ok, pid, _}} -> {key, pid} end),
     for({name, key, result} <- bad, do: "#{name} calls #{inspect(key)}: #{inspect(result)}")}
  end

  @spec living(seen, [Fleet.name()]) :: seen
  def living(seen, names) do
    nodes = Enum.map(names, &Fleet.node_of/1)
    alive? = fn pid -> node(pid) in nodes and :rpc.call(node(pid), Process, :alive?, [pid]) == true end
    for {one, true} <- each(seen, &{&1, alive?.(elem(&1, 1))}), into: MapSet.new(), do: one
  end

  @doc "A line for each id with more than one process."
  @spec doubled(seen) :: [String.t()]
  def doubled(seen) do
    for {key, [_, _ | _] = nodes} <- Enum.group_by(seen, &elem(&1, 0), &node(elem(&1, 1))),
        do: "#{inspect(key)} lives on #{inspect(nodes)}"
  end

  @spec ask(Fleet.name(), key) :: term
  defp ask("c" <> _ = name, {capability, id}) do
    GenServer.call({:mesh, Fleet.node_of(name)}, {:call, capability, Echo, id, id}, 6000)
  catch
    :exit, reason -> {:exit, reason}
  end

  defp ask("e" <> _ = name, {capability, id}) do
    request = struct!(Mesh.Request, module: Echo, id: id, payload: id, capability: capability)
    :rpc.call(Fleet.node_of(name), Mesh, :call, [request], 6000)
  end

  @spec each(Enumerable.t(), (term -> result)) :: [result] when result: var
  defp each(all, function) do
    for {:ok, result} <- Task.async_stream(all, function, max_concurrency: 400, timeout: :infinity), do: result
  end
end
