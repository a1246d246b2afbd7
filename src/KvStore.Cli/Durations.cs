using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>Parses durations such as <c>500ms</c> and <c>7d</c>.</summary>
internal static class Durations
{
    private static readonly (string Unit, double Seconds)[] Units = [("ms", 0.001), ("s", 1), ("m", 60), ("h", 3600),
        ("d", 86_400)];

    /// <summary>Parses a duration of at most the longest call timeout.</summary>
    /// <exception cref="CommandException">The text is not a valid duration.</exception>
    public static TimeSpan Parse(string text, string name) => Parse(text, name, KvClientOptions.TimeoutMax);

    /// <param name="text">The text to parse, such as <c>500ms</c>.</param>
    /// <param name="name">The option's name, for the error message.</param>
    /// <param name="max">The longest duration to accept.</param>
    /// <exception cref="CommandException">The text is not a valid duration.</exception>
    public static TimeSpan Parse(string text, string name, TimeSpan max)
    {
        foreach (var (unit, seconds) in Units)
        {
            if (!text.EndsWith(unit, StringComparison.Ordinal)) continue;
            if (double.TryParse(text.AsSpan(0, text.Length - unit.Length), NumberStyles.AllowDecimalPoint,
                CultureInfo.InvariantCulture, out var number) && number > 0 && number * seconds <= max.TotalSeconds)
                return TimeSpan.FromSeconds(number * seconds);
        }
        throw new CommandException(ExitCode.Usage,
            $"{name}: '{text}' is not a valid duration; expected a value such as 500ms, 2s or 1m, above 0 and up to "
            + $"{max.TotalHours:0}h");
    }
}
