defmodule Mixed.Stops do
  @moduledoc """
  Starts a C node and stops it with SIGTERM, again and again, while Elixir calls a capability through `Mesh.call/1`. No
  call may fail. For `native`, which a second C node keeps, two Elixir nodes call, and some handlers are slow.

  `shared` stays on the calling Elixir node. Elixir Mesh ends the calls that are running in a shard which it loses, so
  only the stops count there, and the starts are reported. With `elixir_only`, an Elixir node unregisters and stops in
  the place of the C node.
  """
  alias Mixed.{Fleet, Member}

  @callers 8
  @slow_ms 400
  @serving_ms 300..700
  @passes_ms 100_000

  @doc "Returns whether no call has failed."
  @spec run(:native | :shared, pos_integer, keyword) :: boolean
  def run(capability, stops, options) do
    callers = if capability == :native, do: ["e1", "e2"], else: ["e1"]
    mover = if options[:elixir_only], do: "e3", else: "c2"
    Enum.each(callers, &Fleet.start(&1, options))
    if capability == :native, do: Fleet.start("c1", options), else: :ok = register("e1", [:shared])
    await(callers, capability, 1)

    {starts, stopping} =
      Enum.reduce(1..stops, {%{}, %{}}, fn _, {starts, stopping} ->
        starts = under_load(starts, callers, capability, fn -> start(mover, callers, capability, options) end)
        if capability == :shared, do: await_owners(hd(callers))
        {starts, under_load(stopping, callers, capability, fn -> stop(mover, callers, capability) end)}
      end)

    IO.puts("mixed: #{capability}, #{stops} starts of #{mover}: #{inspect(starts)}")
    IO.puts("mixed: #{capability}, #{stops} stops of #{mover}: #{inspect(stopping)}")
    Map.keys(stopping) == [:ok] and (capability == :shared or Map.keys(starts) == [:ok])
  end

  @spec start(Fleet.name(), [Fleet.name()], atom, keyword) :: :ok
  defp start(name, callers, capability, options) do
    Fleet.start(name, options)
    if options[:elixir_only], do: :ok = register(name, [capability])
    await(callers, capability, 2)
    Process.sleep(Enum.random(@serving_ms))
  end

  @spec stop(Fleet.name(), [Fleet.name()], atom) :: :ok
  defp stop(name, callers, capability) do
    Process.sleep(Enum.random(50..150))

    if name in Fleet.names("e") do
      :ok = register(name, [])
      await(callers, capability, 1)
    end

    Fleet.stop(name, :TERM)
    await(callers, capability, 1)
  end

  # Adds the results of the calls during a change to counts.
  @spec under_load(map, [Fleet.name()], atom, (() -> term)) :: map
  defp under_load(counts, callers, capability, change) do
    arguments = [capability, @callers, if(capability == :native, do: @slow_ms, else: 0)]
    loads = for name <- callers, node = Fleet.node_of(name), do: {node, :erpc.call(node, Member, :load, arguments)}
    change.()

    for {node, load} <- loads, reduce: counts do
      counts -> Map.merge(counts, :erpc.call(node, Member, :outcomes, [load]), fn _, a, b -> a + b end)
    end
  end

  # The join has ended once the Elixir node has passed over its shards, which takes it seconds: it scans all actors
  # for each shard that it loses. Callers would compete with that pass for the processor.
  @spec await_owners(Fleet.name()) :: :ok
  defp await_owners(name), do: :erpc.call(Fleet.node_of(name), Member, :finish_passes, [], @passes_ms)

  @spec register(Fleet.name(), [atom]) :: term
  defp register(name, capabilities), do: :erpc.call(Fleet.node_of(name), Mesh, :register_capabilities, [capabilities])

  # Waits until each caller lists so many nodes.
  @spec await([Fleet.name()], atom, pos_integer, non_neg_integer) :: :ok
  defp await(callers, capability, count, tries \\ 3000) do
    views = for name <- callers, do: :erpc.call(Fleet.node_of(name), Mesh, :nodes_for, [capability])

    cond do
      Enum.all?(views, &(length(&1) == count)) -> :ok
      tries == 0 -> raise "expected #{count} nodes of #{capability}, found #{inspect(views)}"
      true -> with :ok <- Process.sleep(10), do: await(callers, capability, count, tries - 1)
    end
  end
end
