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
            + "bounds apply to the field after the given values. Each page of up to 1,000 records is consistent.",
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
        foreach (var option in (Option[])[from, after, through, before, startsWith, limit, keysOnly, count, reverse])
            command.Add(option);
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
                ScanCommand.PrintCount(await client.Indexes.CountAsync(prefix, name, query, token), context);
            else
                await ScanCommand.PrintAsync(ReadAsync(client, prefix, name, query, parsed.GetValue(limit), token),
                    parsed.GetValue(keysOnly) ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues, context);

            KvKeyPart? Bound(Option<string?> option) =>
                parsed.GetValue(option) is { } text ? (KvKeyPart)text : (KvKeyPart?)null;
        }, token));
    }

    private static Option<string?> Value(string name, string description) =>
        new(name) { Description = description, HelpName = "VALUE" };

    private static async IAsyncEnumerable<KvEntry> ReadAsync(KvClient client, KvBytes prefix, string name,
        KvIndexQuery query, long limit, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var left = limit > 0 ? limit : long.MaxValue;
        do
        {
            var page = await client.Indexes
                .QueryAsync(prefix, name, query with { Size = (int)Math.Min(left, PageSize) }, cancellationToken);
            foreach (var record in page.Items) yield return record;
            (left, query) = (left - page.Items.Count, query with { Cursor = page.NextCursor });
        }
        while (left > 0 && query.Cursor is not null);
    }
}
