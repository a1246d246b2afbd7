using System.CommandLine;
using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Cli.Commands;

internal static class IndexQueryCommand
{
    private const int PageSize = 1000;

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("query",
            "Prints the keys and values of the matching records in the order of the index, separated by a tab. The "
            + "bounds apply to the field after the given values. All records come from one snapshot.",
            "kvctl index query users/ email ann@example.com");
        var index = new IndexArguments(command);
        var values = new Argument<string[]>("VALUE")
        {
            Description = "The values of the leading fields, without JSON quotes", Arity = ArgumentArity.ZeroOrMore,
        };
        command.Add(values);
        var from = Value("--from", "The lower bound (inclusive)");
        var after = Value("--after", "The lower bound (exclusive)");
        var through = Value("--through", "The upper bound (inclusive)");
        var before = Value("--before", "The upper bound (exclusive)");
        var startsWith = Value("--starts-with", "The text with which the field starts");
        var limit = new Option<long>("--limit") { Description = "Stop after N keys; 0 means no limit", HelpName = "N" };
        var keysOnly = new Option<bool>("--keys-only") { Description = "Print keys without their values" };
        var count = new Option<bool>("--count") { Description = "Print only the number of records" };
        var reverse = new Option<bool>("--reverse") { Description = "Print in descending order" };
        var noSnapshot = new Option<bool>("--no-snapshot")
        {
            Description = "Read each page of 1,000 records from a new snapshot, so that the query cannot expire",
        };
        Option[] options = [from, after, through, before, startsWith, limit, keysOnly, count, reverse, noSnapshot];
        foreach (var option in options) command.Add(option);
        var consistency = new Option<KvConsistency>("--consistency")
        {
            Description = "A standby serves only stale queries. Default: linearizable", HelpName = "linearizable|stale",
        };
        command.Add(consistency);
        command.Validators.Add(result =>
        {
            foreach (var (inclusive, exclusive) in new[] { (from, after), (through, before) })
                if (result.GetResult(inclusive) is not null && result.GetResult(exclusive) is not null)
                    result.AddError($"{inclusive.Name} cannot be combined with {exclusive.Name}");
            if (result.GetValue(limit) < 0) result.AddError("--limit must not be negative");
        });
        return builder.Runs(command, (parsed, context, token) => context.WithClientAsync(async client =>
        {
            var (prefix, name) = index.Read(parsed, context);
            var query = new KvIndexQuery
            {
                Equal = [.. (parsed.GetValue(values) ?? []).Select(value => (KvKeyPart)value)], ParsesStrings = true,
                From = Bound(from), After = Bound(after), Through = Bound(through), Before = Bound(before),
                StartsWith = parsed.GetValue(startsWith), Consistency = parsed.GetValue(consistency),
                Order = parsed.GetValue(reverse) ? KvScanOrder.Descending : KvScanOrder.Ascending,
            };
            if (parsed.GetValue(count))
            {
                ScanCommand.PrintCount(await client.Indexes.CountAsync(prefix, name, query, token), context);
                return;
            }

            var wanted = parsed.GetValue(limit) is > 0 and var given ? given : long.MaxValue;
            query = query with { Size = (int)Math.Min(wanted, PageSize) };
            var records = parsed.GetValue(noSnapshot)
                ? ReadPagesAsync(client.Indexes, prefix, name, query, token)
                : await OpenSnapshotAsync(client.Indexes, prefix, name, query, wanted, token);
            await ScanCommand.PrintAsync(wanted <= int.MaxValue ? records.Take((int)wanted) : records,
                parsed.GetValue(keysOnly) ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues, context);

            KvKeyPart? Bound(Option<string?> option) =>
                parsed.GetValue(option) is { } text ? (KvKeyPart)text : (KvKeyPart?)null;
        }, token));
    }

    private static Option<string?> Value(string name, string description) =>
        new(name) { Description = description, HelpName = "VALUE" };

    /// <summary>A limit that one page satisfies needs no snapshot of the remaining records.</summary>
    private static async Task<IAsyncEnumerable<KvEntry>> OpenSnapshotAsync(IKvIndexes indexes, KvBytes prefix,
        string name, KvIndexQuery query, long limit, CancellationToken cancellationToken)
    {
        if (limit <= PageSize)
        {
            var page = await indexes.QueryAsync(prefix, name, query, cancellationToken);
            if (page.Items.Count == limit || page.NextCursor is null) return page.Items.ToAsyncEnumerable();
        }
        return indexes.ScanAsync(prefix, name, query, cancellationToken);
    }

    private static async IAsyncEnumerable<KvEntry> ReadPagesAsync(IKvIndexes indexes, KvBytes prefix, string name,
        KvIndexQuery query, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        do
        {
            var page = await indexes.QueryAsync(prefix, name, query, cancellationToken);
            foreach (var record in page.Items) yield return record;
            query = query with { Cursor = page.NextCursor };
        }
        while (query.Cursor is not null);
    }
}
