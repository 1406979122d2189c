defmodule Mixed.Fleet do
  @moduledoc """
  Starts and stops the scenario's nodes as separate programs: `c1` to `c4` in C, `e1` to `e4` in Elixir. Each logs to
  NAME.log in the working directory. A process of the node's name keeps its port, so that several nodes can change at
  once. The kernel kills them when this program exits.
  """
  @patience_ms 100_000

  @type name :: String.t()

  @spec names(String.t()) :: [name]
  def names(kind), do: for(number <- 1..4, do: "#{kind}#{number}")

  @doc "The running nodes of a kind, or of both."
  @spec running(String.t()) :: [name]
  def running(kind \\ ""),
    do: for(name <- names("c") ++ names("e"), String.starts_with?(name, kind), Process.whereis(:"#{name}"), do: name)

  @doc "The number comes first, so that the two kinds take turns in the order that places shards."
  @spec node_of(name) :: node
  def node_of(name), do: :"n#{String.reverse(name)}@127.0.0.1"

  @doc "Starts a node that lists all others, and waits until it is ready. A C node first waits for `:wait_for` peers."
  @spec start(name, keyword) :: :ok
  def start(name, options) do
    others = for other <- names("c") ++ names("e"), other != name, do: "#{node_of(other)}"
    args = ["-c", ~S(exec setpriv --pdeathsig KILL "$@" 2>>"$0.log"), name | command(name, others, options)]
    File.write!("#{name}.log", "#{Time.utc_now()} starting\n", [:append])
    starter = self()

    keeper =
      spawn(fn ->
        port = Port.open({:spawn_executable, "/bin/sh"}, [:binary, :exit_status, line: 4096, args: args])
        Process.register(self(), :"#{name}")
        keep(port, name, starter)
      end)

    receive do
      {:ready, ^keeper} -> :ok
    after
      @patience_ms -> raise "#{name} does not start; its log:\n" <> File.read!("#{name}.log")
    end
  end

  @doc "Sends a signal, and waits until the node has exited."
  @spec stop(name, :TERM | :KILL) :: :ok
  def stop(name, signal) do
    monitor = Process.monitor(:"#{name}")
    send(:"#{name}", {:signal, signal})

    receive do
      {:DOWN, ^monitor, _, _, {:exited, status}} when status == 0 or signal == :KILL -> :ok
      {:DOWN, ^monitor, _, _, reason} -> raise "#{name} has ended with #{inspect(reason)}"
    after
      @patience_ms -> raise "#{name} does not stop"
    end
  end

  @spec command(name, [String.t()], keyword) :: [String.t()]
  defp command("c" <> _ = name, others, options) do
    [options[:mesh], "run", "--module", options[:module], "--wait-for", "#{options[:wait_for]}"] ++
      ~w(--name #{node_of(name)} --cookie #{Node.get_cookie()} --capability native) ++
      ["--capability", "shared,shards=#{options[:shards]}" | Enum.flat_map(others, &["--connect", &1])]
  end

  # The node gets calls while it boots, so the VM must know the code path. Elixir adds that of its own -pa only later,
  # and until then each call makes the code server search for Mesh, which can keep the boot from ever finishing.
  defp command("e" <> _ = name, others, options) do
    ~w(elixir --name #{node_of(name)} --cookie #{Node.get_cookie()}) ++
      ["--erl", "-pa ebin", "-e", "Mixed.Member.main(System.argv())", "--", "#{options[:shards]}" | others]
  end

  # A node that exits without a signal ends the scenario.
  @spec keep(port, name, pid | :stopping) :: no_return
  defp keep(port, name, starter) do
    receive do
      {^port, {:exit_status, status}} when starter == :stopping ->
        exit({:exited, status})

      {^port, {:exit_status, status}} ->
        IO.puts("mixed: #{name} has exited by itself, with #{status}")
        System.halt(1)

      {^port, {:data, {_, line}}} ->
        File.write!("#{name}.log", [line, ?\n], [:append])
        if is_pid(starter) and line =~ " is ready", do: send(starter, {:ready, self()})
        keep(port, name, starter)

      {:signal, signal} ->
        {:os_pid, pid} = Port.info(port, :os_pid)
        File.write!("#{name}.log", "#{Time.utc_now()} SIG#{signal}\n", [:append])
        {_, 0} = System.cmd("sh", ["-c", "kill -#{signal} #{pid}"])
        keep(port, name, :stopping)
    end
  end
end
