using System.Globalization;

namespace KvStore.Cli;

/// <summary>Parses the recovery point that <c>--at</c> names.</summary>
internal static class RecoveryPointArgument
{
    private const string Utc = "yyyy-MM-dd'T'HH:mm:ss'Z'";

    /// <summary>As Unix time. One without its zone is refused: a guess would be hours off, and look right.</summary>
    /// <exception cref="CommandException">It is none.</exception>
    public static long Parse(string text, string option) =>
        DateTimeOffset.TryParseExact(text, [Utc, "yyyy-MM-dd'T'HH:mm:sszzz"], CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal, out var time)
            ? time.ToUnixTimeSeconds()
            : throw new CommandException(ExitCode.Usage,
                $"{option}: '{text}' is no moment; write it like 2026-12-20T14:05:00Z or 2026-12-20T15:05:00+01:00");
}
