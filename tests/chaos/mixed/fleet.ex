defmodule Mixed.Fleet do
  @moduledoc """
  Starts and stops the scenario's nodes as separate programs: `c1` to `c4` in C, `e1` to `e4` in Elixir. Each logs to
  NAME.log in the working directory. The kernel kills them when this program exits.
  """
  @patience_ms 100_000

  @type name :: String.t()
  @type t :: %{optional(name) => port}

  @spec names() :: [name]
  def names, do: for(kind <- ["c", "e"], number <- 1..4, do: "#{kind}#{number}")

  @doc "The number comes first, so that the two kinds take turns in the order that places shards."
  @spec node_of(name) :: node
  def node_of(name), do: :"n#{String.reverse(name)}@127.0.0.1"

  @doc "Starts a node that connects to all others, and waits until it is ready."
  @spec start(t, name, keyword) :: t
  def start(fleet, name, options) do
    others = for other <- Map.keys(fleet), do: "#{node_of(other)}"
    args = ["-c", ~S(exec setpriv --pdeathsig KILL "$@" 2>>"$0.log"), name | command(name, others, options)]
    port = Port.open({:spawn_executable, "/bin/sh"}, [:binary, :exit_status, line: 4096, args: args])
    :ready = await(port, name)
    Map.put(fleet, name, port)
  end

  @doc "Sends a signal, and waits for the end that it ought to bring."
  @spec stop(t, name, :TERM | :KILL) :: t
  def stop(fleet, name, signal) do
    {port, rest} = Map.pop!(fleet, name)
    {:os_pid, pid} = Port.info(port, :os_pid) || raise("#{name} has ended by itself")
    {_, 0} = System.cmd("sh", ["-c", "kill -#{signal} #{pid}"])
    status = await(port, name)
    if signal == :TERM and status != 0, do: raise("#{name} has ended with #{status}")
    rest
  end

  @spec command(name, [String.t()], keyword) :: [String.t()]
  defp command("c" <> _ = name, others, options) do
    # It registers before it has met the others, or after.
    wait_for = Enum.random([0, length(others)])

    [options[:mesh], "run", "--module", options[:module], "--wait-for", "#{wait_for}"] ++
      ~w(--name #{node_of(name)} --cookie #{Node.get_cookie()} --capability native) ++
      ["--capability", "shared,shards=#{options[:shards]}" | Enum.flat_map(others, &["--connect", &1])]
  end

  defp command("e" <> _ = name, others, options) do
    ~w(elixir --name #{node_of(name)} --cookie #{Node.get_cookie()} -pa ebin) ++
      ["-e", "Mixed.Member.main(System.argv())", "--", "#{options[:shards]}" | others]
  end

  @spec await(port, name) :: :ready | integer
  defp await(port, name) do
    receive do
      {^port, {:exit_status, status}} ->
        status

      {^port, {:data, {_, line}}} ->
        File.write!("#{name}.log", [line, ?\n], [:append])
        if line =~ " is ready", do: :ready, else: await(port, name)
    after
      @patience_ms -> raise "#{name} does nothing"
    end
  end
end
