using System.CommandLine;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Cli;

/// <summary>The options with which a write sets or keeps its key's TTL.</summary>
internal sealed class TtlOptions
{
    private readonly Option<string?> _ttl = new("--ttl") { HelpName = "TIME" };

    private readonly Option<bool> _keep = new("--keep-ttl")
    {
        Description = "Keep the key's existing TTL. --ttl then applies only if the key has none",
    };

    /// <param name="command">The command that gets the options.</param>
    /// <param name="without">A sentence that says what happens to the key's TTL by default.</param>
    public static TtlOptions On(Command command, string without = "A write without it clears the key's TTL")
    {
        var options = new TtlOptions();
        options._ttl.Description = $"Delete the key after this time, such as 30s or 12h. {without}";
        command.Add(options._ttl);
        command.Add(options._keep);
        return options;
    }

    /// <exception cref="CommandException">The text is not a valid TTL.</exception>
    public static TimeSpan Parse(string text, string name) => Durations.Parse(text, name, KvLeases.TimeToLiveMax);

    /// <exception cref="CommandException">The TTL is invalid.</exception>
    public KvWriteOptions AddTo(KvWriteOptions write, ParseResult parsed) => write with
    {
        TimeToLive = parsed.GetValue(_ttl) is { } text ? Parse(text, _ttl.Name) : null,
        KeepTimeToLive = parsed.GetValue(_keep),
    };
}
