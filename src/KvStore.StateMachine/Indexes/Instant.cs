using System.Globalization;
using System.Text.RegularExpressions;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// The value of a time field. It has its own parser, because the set of accepted texts must not change with the version
/// of a library.
/// </summary>
internal readonly partial record struct Instant(long UnixSeconds, int Nanoseconds)
{
    private const int FractionDigits = 9;

    /// <summary>
    /// Parses a time in the format of RFC 3339 that lies in the years 1 to 9999. A missing offset means UTC, and a date
    /// alone means its midnight. Digits beyond nanoseconds are ignored. Returns null for any other text.
    /// </summary>
    public static Instant? Parse(string text)
    {
        if (Format().Match(text) is not { Success: true, Groups: var parts }) return null;
        var (year, month, day) = (Number("year"), Number("month"), Number("day"));
        if (year == 0 || month is 0 or > 12 || day == 0 || day > DateTime.DaysInMonth(year, month)) return null;
        var offset = (Number("offsetHour") * 60 + Number("offsetMinute")) * (parts["sign"].Value == "-" ? -1 : 1);
        var seconds = new DateTimeOffset(year, month, day, 0, 0, 0, TimeSpan.Zero).ToUnixTimeSeconds()
            + (Number("hour") * 60 + Number("minute") - offset) * 60 + Number("second");
        if (!IsInRange(seconds)) return null;
        var fraction = parts["fraction"].Value.PadRight(FractionDigits, '0');
        return new Instant(seconds, int.Parse(fraction, CultureInfo.InvariantCulture));

        int Number(string name) =>
            parts[name] is { Success: true } part ? int.Parse(part.ValueSpan, CultureInfo.InvariantCulture) : 0;
    }

    /// <summary>Whether a time lies in the years 1 to 9999.</summary>
    public static bool IsInRange(long unixSeconds) => unixSeconds >= DateTimeOffset.MinValue.ToUnixTimeSeconds()
        && unixSeconds <= DateTimeOffset.MaxValue.ToUnixTimeSeconds();

    public override string ToString() =>
        FormattableString.Invariant($"{DateTimeOffset.FromUnixTimeSeconds(UnixSeconds):s}.{Nanoseconds:D9}")
            .TrimEnd('0').TrimEnd('.') + "Z";

    [GeneratedRegex("^(?<year>[0-9]{4})-(?<month>[0-9]{2})-(?<day>[0-9]{2})"
        + "([Tt ](?<hour>[01][0-9]|2[0-3]):(?<minute>[0-5][0-9]):(?<second>[0-5][0-9]|60)"
        + @"(\.(?<fraction>(?>[0-9]{1,9}))[0-9]*)?"
        + @"([Zz]|(?<sign>[-+])(?<offsetHour>[01][0-9]|2[0-3]):(?<offsetMinute>[0-5][0-9]))?)?\z",
        RegexOptions.ExplicitCapture)]
    private static partial Regex Format();
}
