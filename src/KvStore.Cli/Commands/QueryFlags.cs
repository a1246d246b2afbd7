using System.CommandLine;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>The options of scan that turn it into a query of one range at one revision.</summary>
internal sealed class QueryFlags
{
    private readonly Option<ulong> _revision = Revision("--revision",
        "Read at this revision. This option and the next six require an interval within one range");
    private readonly Option<SortOrder?> _sortBy = new("--sort-by")
    {
        Description = "Order the keys by this property; --reverse applies to it. Default: key",
        HelpName = "key|version|create|mod|value",
    };
    private readonly Option<ulong> _minMod = Revision("--min-mod-revision", "Omit keys last written before R");
    private readonly Option<ulong> _maxMod = Revision("--max-mod-revision", "Omit keys last written after R");
    private readonly Option<ulong> _minCreate = Revision("--min-create-revision", "Omit keys created before R");
    private readonly Option<ulong> _maxCreate = Revision("--max-create-revision", "Omit keys created after R");

    private enum SortOrder
    {
        Key = KvSortTarget.Key,
        Version = KvSortTarget.Version,
        Create = KvSortTarget.CreateRevision,
        Mod = KvSortTarget.ModRevision,
        Value = KvSortTarget.Value,
    }

    public Option<bool> Total { get; } = new("--total")
    {
        Description = "Also report the revision and the number of all keys in the interval, on standard error",
    };

    private Option[] All => [_revision, _sortBy, _minMod, _maxMod, _minCreate, _maxCreate, Total];

    public void AddTo(Command command)
    {
        foreach (var option in All) command.Add(option);
    }

    /// <summary>Returns null if none of the options was given.</summary>
    public KvQueryOptions? Read(ParseResult parsed, KvScanOptions scan) =>
        All.All(option => parsed.GetResult(option) is null or { Implicit: true }) ? null : new KvQueryOptions
        {
            Scan = scan, Revision = parsed.GetValue(_revision),
            SortBy = (KvSortTarget)(parsed.GetValue(_sortBy) ?? SortOrder.Key),
            MinModRevision = parsed.GetValue(_minMod), MaxModRevision = parsed.GetValue(_maxMod),
            MinCreateRevision = parsed.GetValue(_minCreate), MaxCreateRevision = parsed.GetValue(_maxCreate),
        };

    private static Option<ulong> Revision(string name, string description) =>
        new(name) { Description = description, HelpName = "R" };
}
