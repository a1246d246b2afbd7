using System.CommandLine;
using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli;

/// <summary>The <c>--fence</c> option of write commands, which names a lock that the caller must still hold.</summary>
internal sealed class FenceOption
{
    private readonly Option<string?> _option = new("--fence")
    {
        Description = "Write only if this fencing token from kvctl lock is still current; otherwise exit with code 7",
        HelpName = "LOCK:TOKEN",
    };

    public static FenceOption On(Command command)
    {
        var fence = new FenceOption();
        command.Add(fence._option);
        return fence;
    }

    /// <exception cref="CommandException">The value is not a valid fence.</exception>
    public KvFence? Read(ParseResult parsed) => parsed.GetValue(_option) is { } text ? Parse(text) : null;

    /// <summary>Parses LOCK:TOKEN. The lock name may contain colons, so the last colon is the separator.</summary>
    internal static KvFence Parse(string text)
    {
        var colon = text.LastIndexOf(':');
        return colon > 0
            && ulong.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var token)
            && token > 0
            ? new KvFence(text[..colon], token)
            : throw new CommandException(ExitCode.Usage,
                $"--fence: '{text}' is not a valid fence; expected the lock name and its fencing token, such as "
                + "backup:4711");
    }
}
