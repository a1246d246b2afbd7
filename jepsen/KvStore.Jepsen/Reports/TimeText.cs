using static System.FormattableString;

namespace KvStore.Jepsen.Reports;

/// <summary>Formats times for readers.</summary>
internal static class TimeText
{
    public static string Duration(TimeSpan time) => time.TotalMilliseconds switch
    {
        < 9.95 => Invariant($"{time.TotalMilliseconds:0.0} ms"),
        < 999.5 => Invariant($"{time.TotalMilliseconds:0} ms"),
        _ => Invariant($"{time.TotalSeconds:0.00} s"),
    };

    /// <summary>Formats a time since the start of the run.</summary>
    public static string Seconds(long nanoseconds) => Invariant($"{nanoseconds / 1e9:0.0} s");
}
