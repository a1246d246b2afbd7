using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.Cli;

/// <summary>Parses the recovery point that <c>--at</c> names.</summary>
internal static partial class RecoveryPointArgument
{
    /// <summary>
    /// Converts an RFC 3339 time to Unix seconds. A fraction is dropped, so the result is never later than the time
    /// given. A time without a zone is refused, because a wrong guess would be hours off and still look right.
    /// </summary>
    /// <exception cref="CommandException">The text is not an RFC 3339 time.</exception>
    public static long Parse(string text, string option)
    {
        var parts = Rfc3339().Match(text.Trim());
        if (!parts.Success || !DateTimeOffset.TryParseExact($"{parts.Groups["date"]} {parts.Groups["minute"]}",
            "yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var minute))
            throw Invalid();
        var offset = (Number("hours") * 60 + Number("minutes")) * (parts.Groups["sign"].Value == "-" ? -60 : 60);
        // Treat a leap second (60) as second 59, because Unix time has no leap seconds.
        var seconds = minute.ToUnixTimeSeconds() + Math.Min(Number("second"), 59) - offset;
        return seconds >= DateTimeOffset.MinValue.ToUnixTimeSeconds()
            && seconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds() ? seconds : throw Invalid();

        int Number(string group) =>
            parts.Groups[group].Success ? int.Parse(parts.Groups[group].Value, CultureInfo.InvariantCulture) : 0;

        CommandException Invalid() => new(ExitCode.Usage, $"{option}: '{text}' is not a valid RFC 3339 time with a "
            + "time zone; write it like 2026-12-20T14:05:00Z or 2026-12-20T15:05:00+01:00");
    }

    [GeneratedRegex("^(?<date>[0-9]{4}-[0-9]{2}-[0-9]{2})[Tt ](?<minute>[0-9]{2}:[0-9]{2}):(?<second>[0-5][0-9]|60)"
        + "([.,][0-9]+)?([Zz]|(?<sign>[+-])(?<hours>[01]?[0-9]|2[0-3]):?(?<minutes>[0-5][0-9]))$")]
    private static partial Regex Rfc3339();
}
