defmodule Mixed.Scenario do
  @moduledoc "The command line of the mixed scenario; run.sh describes it."
  alias Mixed.{Fleet, Overlap, Stops}

  @flags [mesh: :string, module: :string, seed: :integer, shards: :integer, rounds: :integer, stops: :integer] ++
           [shared_stops: :integer, brief: :boolean, untimed: :boolean, elixir_only: :boolean, seconds: :integer]

  @spec main([String.t()]) :: no_return
  def main(argv) do
    {given, []} = OptionParser.parse!(argv, strict: @flags)
    count = if given[:brief], do: 3, else: div(given[:seconds] || 100, 5)
    defaults = [shards: 4096, wait_for: 0]
    options = Keyword.merge(defaults ++ [rounds: count, stops: count, shared_stops: count], given)
    :rand.seed(:exsss, options[:seed])
    IO.puts("mixed: seed #{options[:seed]}, #{options[:shards]} shards, OTP #{System.otp_release()}")

    parts = [
      rounds: &Overlap.run/2,
      stops: &Stops.run(:native, &1, &2),
      shared_stops: &Stops.run(:shared, &1, &2)
    ]

    held =
      for {flag, part} <- parts, options[flag] > 0 do
        held = part.(options[flag], options)
        Enum.each(Fleet.running(), &Fleet.stop(&1, :KILL))
        held
      end

    System.halt(if Enum.all?(held), do: 0, else: 1)
  end
end
