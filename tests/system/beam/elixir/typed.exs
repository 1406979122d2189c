# The Elixir node of cli_elixir_typed_test.sh. It needs no Elixir Mesh, and makes the rpc of Mesh.call itself.
defmodule Item do
  defstruct sku: "tea", kind: :food, price: 3
end

defmodule Place do
  defstruct city: "Oslo", floor: -2
end

defmodule Typed do
  @c :"c@127.0.0.1"
  @d :"d@127.0.0.1"
  @trace_id "0123456789abcdef0123456789abcdef"

  @spec main() :: :ok
  def main do
    structs()
    methods()
    keywords()
    collections()
    times()
    typed_c()

    for node <- [@c, @d] do
      key(node)
      repeated_key(node)
      timeout(node)
      trace(node)
      depth(node)
    end

    bad_options()
    key_as_init_arg()
    queries()
    IO.puts("passed")
  end

  @spec structs() :: term
  defp structs do
    %{items: [%{sku: "tea", kind: :food, price: 3.0}]} = mesh_call(@c, Shelf, {:add, %Item{}})
    %{items: [_, %{sku: "", kind: :tool}]} = mesh_call(@c, Shelf, {:add, %{"kind" => "tool"}})
    {:error, "field kind: unknown enum value :toy"} = mesh_call(@c, Shelf, {:add, %Item{kind: :toy}})
  end

  @spec methods() :: term
  defp methods do
    :ok = mesh_call(@c, Stock, {:supply, 10, 350})
    take = {:call, :shop, Stock, "a", {:take, 2}, nil, key: "once"}
    for node <- [@c, @d], do: {:ok, _pid, 700} = GenServer.call({:mesh, node}, take, :infinity)
    8 = mesh_call(@c, Stock, :left)
    nil = mesh_call(@c, Stock, {:take, 9})
    :ok = mesh_call(@d, Cart, {:add, "tea", 2})
    :open = mesh_call(@d, Cart, :status)
    {:error, {:unknown_method, :steal}} = mesh_call(@c, Stock, :steal)
    {:error, {:bad_argument, :take, _text}} = mesh_call(@c, Stock, {:take, "two"})
  end

  @spec keywords() :: term
  defp keywords do
    1 = mesh_call(@c, Mirror, {:add, sku: "tea", qty: 2})
    2 = mesh_call(@d, Mirror, {:add, []})
    [%{sku: "tea", qty: 2}, %{sku: "", qty: 1}] = mesh_call(@c, Mirror, :list)
    %{"home" => {1, 2}} = echo(places: [home: [1, 2]])
    {:error, {:bad_argument, :add, "argument 1.qty: duplicate field"}} = mesh_call(@c, Mirror, {:add, qty: 1, qty: 2})
    {:error, "field kind: unknown enum value :toy"} = mesh_call(@c, Shelf, {:add, sku: "tea", kind: :toy})
  end

  @spec collections() :: term
  defp collections do
    for labels <- [[], ["a"], Enum.sort(Enum.map(1..100, &"#{&1}"))] do
      ^labels = echo(unique: MapSet.new(labels))
      ^labels = echo(unique: :sets.from_list(labels, version: 2))
    end

    [3, 2, 1] = mesh_call(@c, Bag, {:reverse, [1, 2, 3]})
  end

  @spec times() :: term
  defp times do
    now = DateTime.utc_now()
    summer = %{now | time_zone: "Europe/Berlin", zone_abbr: "CEST", utc_offset: 3600, std_offset: 3600}

    for time <- [now, summer, ~U[1900-03-01 00:00:00.5Z]] do
      expected = {DateTime.to_unix(time, :nanosecond), :nanosecond}
      ^expected = echo(when: time)
    end

    for days <- -100_000..100_000//997 do
      expected = {days * 86_400_000_000_000, :nanosecond}
      ^expected = echo(when: Date.add(~D[1970-01-01], days))
    end

    {61_000_000_000, :nanosecond} = echo(when: ~N[1970-01-01 00:01:01])
    {3_723_000_004, :microsecond} = echo(fine: ~T[01:02:03.000004])
    if Code.ensure_loaded?(Duration), do: [{90, :minute}] = echo(waits: [struct!(Duration, hour: 2, minute: -30)])
    {:error, {:bad_argument, :echo, "argument 1.fine: expected duration, got a DateTime"}} = echo(fine: now)
  end

  # A BEAM sends a list of small integers as a string.
  @spec typed_c() :: term
  defp typed_c do
    "C" = mesh_call(@c, Depot, :language)
    :ok = mesh_call(@c, Depot, {:move, %Place{}})
    1 = mesh_call(@d, Depot, {:add, sku: "tea", qty: 2})
    2 = mesh_call(@c, Depot, {:add, []})
    0 = mesh_call(@c, Depot, {:stack, 1, 70_000})
    %{place: %{city: "Oslo", floor: -2}, items: items, shelves: [0, 70_000, 0]} = mesh_call(@d, Depot, :look)
    [%{sku: "tea", qty: 2}, %{sku: "", qty: 1}] = items

    for numbers <- [[], ~c"abc", [0, 255], [1, 256, -1], Enum.to_list(1..1000)] do
      ^numbers = mesh_call(@c, Depot, {:reverse, Enum.reverse(numbers)})
    end

    parcel = mesh_call(@c, Depot, {:echo, size: ~c"abc", route: [%Place{}, [city: "Rome"]]})
    %{size: ~c"abc", route: [%{city: "Oslo", floor: -2}, %{city: "Rome", floor: 1}]} = parcel

    {:error, {:bad_quantity, 0}} = mesh_call(@d, Depot, {:add, qty: 0})
    {:error, {:unknown_method, :steal}} = mesh_call(@c, Depot, :steal)
    {:error, {:bad_argument, :add, "argument 1: unknown field " <> _}} = mesh_call(@c, Depot, {:add, %Item{}})
    {:error, {:bad_argument, :add, "argument 1.sku: expected string" <> _}} = mesh_call(@c, Depot, {:add, sku: ~c"tea"})
    {:error, {:bad_argument, :echo, "argument 1.size: expected 3" <> _}} = mesh_call(@c, Depot, {:echo, size: ~c"ab"})
  end

  # Returns one field of a struct in C++, as it has been read and written.
  @spec echo(keyword) :: term
  defp echo([{name, _value}] = fields) do
    with %{^name => value} <- mesh_call(@c, Mirror, {:echo, fields}), do: value
  end

  # The test's script has used this key, with the map in another order.
  @spec repeated_key(node) :: term
  defp repeated_key(node) do
    request = {:call, :shop, Mirror, "keyed", {:add, %{sku: "tea", qty: 2, price: 1.5}}, nil, key: "order"}
    {:ok, _pid, 1} = GenServer.call({:mesh, node}, request, :infinity)
  end

  @spec key(node) :: term
  defp key(node) do
    %{items: [_]} = call(node, {:add, %Item{}}, key: "first")
    %{items: [_]} = call(node, {:add, %Item{}}, %{key: "first", timeout: :infinity})
    {:error, :inval} = call(node, {:add, %Item{price: 4}}, key: "first")
    %{items: [_, _]} = call(node, {:add, %Item{}}, key: nil)
  end

  # The default would answer after 5 s, and GenServer.call would exit before that.
  @spec timeout(node) :: term
  defp timeout(node) do
    {:error, :timeout} = GenServer.call({:mesh, node}, {:call, :shop, Shelf, "t", :never, nil, timeout: 1}, 4900)
  end

  @spec trace(node) :: term
  defp trace(node) do
    "" = call(node, :trace, traceparent: "malformed")
    "00-" <> @trace_id <> _ = call(node, :trace, traceparent: "00-#{@trace_id}-fedcba9876543210-01")
    other = "00-#{String.reverse(@trace_id)}"

    GenServer.cast(
      {:mesh, node},
      {:cast, :shop, Shelf, "#{node}", nil, nil, traceparent: other <> "-fedcba9876543210-01"}
    )

    true = String.starts_with?(call(node, :trace, []), other)
  end

  # No call has a timeout, so only an answer ends it. The limit of 512 levels includes those around the payload.
  @spec depth(node) :: term
  defp depth(node) do
    {:ok, pid, _} = GenServer.call({:mesh, node}, {:call, :shop, Shelf, "deep", :hello}, :infinity)

    for levels <- Enum.concat(500..513, [600, 20_000]), wrap <- [&{&1}, &[&1], &%{a: &1}] do
      payload = Enum.reduce(1..levels, :x, fn _, inner -> wrap.(inner) end)

      outcomes = [
        outcome(fn -> mesh_call(node, Shelf, payload) end),
        outcome(fn -> call(node, payload, key: "#{:erlang.phash2(payload)}", timeout: :infinity) end),
        outcome(fn -> GenServer.call(pid, payload, :infinity) end)
      ]

      if levels == 500, do: [:ok, :ok, :ok] = outcomes
      if levels > 512, do: [:system_limit, :toobig, :toobig] = outcomes
      [] = Enum.reject(outcomes, &(&1 in [:ok, :system_limit, :toobig]))
    end
  end

  @spec outcome((() -> term)) :: term
  defp outcome(call) do
    case call.() do
      {:badrpc, {:EXIT, reason}} -> reason
      {:error, reason} -> reason
      reply -> reply
    end
  catch
    :exit, {reason, {GenServer, :call, _}} -> reason
  end

  # The other shelves have two items.
  @spec queries() :: term
  defp queries do
    %{items: [_, _, _]} = mesh_call(@c, Shelf, {:add, %Item{}})
    query = %{capability: :shop, module: Shelf, tag: "items"}

    for node <- [@c, @d] do
      find = &GenServer.call({:mesh, node}, {:find, Enum.into(&1, query)})
      {:ok, %{matches: [{"a", 3}], next: nil}} = find.(from: 3)
      {:ok, %{matches: [{"a", 3}], next: nil}} = find.(from: 2.5, to: {3001, :microsecond})
      {:ok, %{matches: [{"a", 3}], next: cursor}} = find.(reverse: true, limit: 1)
      {:ok, %{matches: [{_, 2}, {_, 2}], next: nil}} = find.(reverse: true, cursor: cursor)
      {:error, :inval} = find.(limit: -1)
    end
  end

  @spec bad_options() :: term
  defp bad_options do
    for {name, value} <- [key: "", key: :atom, key: String.duplicate("k", 256), timeout: -1, traceparent: 1, retry: 1] do
      {:error, {:bad_option, ^name}} = call(@c, :hello, [{name, value}])
    end

    for options <- [nil, [:key], [{:key, "k"} | :tail]], do: {:error, :nomatch} = call(@c, :hello, options)
  end

  @spec key_as_init_arg() :: term
  defp key_as_init_arg do
    for module <- [Shelf, Mirror, Stamp] do
      {:error, {:misplaced_option, :key}} = GenServer.call({:mesh, @c}, {:call, :shop, module, "k", :x, key: "x"})
    end

    for node <- [@c, @d] do
      {:ok, _, "x"} = GenServer.call({:mesh, node}, {:call, :shop, Lock, "#{node}", :read, key: "x"}, :infinity)
    end
  end

  @spec call(node, term, term) :: term
  defp call(node, payload, options) do
    request = {:call, :shop, Shelf, "#{node}", payload, nil, options}
    with {:ok, _pid, reply} <- GenServer.call({:mesh, node}, request, :infinity), do: reply
  end

  @spec mesh_call(node, module, term) :: term
  defp mesh_call(node, module, payload) do
    args = ["a", payload, module, :shop, nil]
    with {:ok, _pid, reply} <- :rpc.call(node, Mesh.Actors.ActorOwner, :call, args), do: reply
  end
end

Typed.main()
