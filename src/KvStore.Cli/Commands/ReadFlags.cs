using System.CommandLine;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>The read consistency options that get and scan share.</summary>
internal sealed class ReadFlags
{
    public Option<bool> Quorum { get; } = new("--quorum")
    {
        Description = "Confirm the read with a quorum; the same as --consistency quorum",
    };

    public Option<KvConsistency?> Consistency { get; } = new("--consistency")
    {
        Description = "The consistency level of the read. Default: linearizable",
        HelpName = "linearizable|quorum|follower|bounded|stale",
    };

    public Option<string> MaxStaleness { get; } = new("--max-staleness")
    {
        Description = "The maximum age of the result with --consistency bounded", HelpName = "TIME",
        DefaultValueFactory = _ => "5s",
    };

    public void AddTo(Command command)
    {
        command.Add(Quorum);
        command.Add(Consistency);
        command.Add(MaxStaleness);
        command.Validators.Add(result =>
        {
            if (result.GetValue(Quorum) && result.GetValue(Consistency) is not (null or KvConsistency.Quorum))
                result.AddError("--quorum cannot be combined with a different --consistency");
        });
    }

    public (KvConsistency Consistency, TimeSpan MaxStaleness) Read(ParseResult parsed) =>
        (parsed.GetValue(Quorum) ? KvConsistency.Quorum : parsed.GetValue(Consistency) ?? KvConsistency.Linearizable,
            Durations.Parse(parsed.GetValue(MaxStaleness)!, "--max-staleness"));
}
