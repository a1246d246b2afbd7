using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>Parses lease ids in the hexadecimal form that kvctl prints.</summary>
internal static class LeaseIds
{
    /// <exception cref="CommandException">The text is not a valid lease id.</exception>
    public static KvLeaseId Parse(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            && id is > 0 and <= long.MaxValue
        ? new KvLeaseId(id)
        : throw new CommandException(ExitCode.Usage,
            $"'{text}' is not a valid lease id; expected the hexadecimal id that kvctl lease grant or kvctl lease list "
            + "prints");
}
