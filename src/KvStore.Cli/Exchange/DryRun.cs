using System.Globalization;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Shows the first entries of an import, and reports those that the cluster would refuse for their size. A missing
/// keyspace gets only a warning, because people check a file before they create its keyspace. A file can be checked
/// without a cluster or credentials, so the cluster is asked only about entries that a default cluster would refuse.
/// </summary>
internal sealed class DryRun(CommandContext context, ImportReporter reporter, LifetimeCheck lifetimes)
{
    internal const int KeyBytesMax = 4096, DefaultValueBytesMax = 1536 << 10, OrdinaryValueBytesMax = 3 << 20,
        EtcdBytesMax = 10 << 20;

    private const int EntriesShown = 5, ReportsMax = 10;
    private const string EtcdKeyspace = "etcd";

    private readonly int _prefixBytes = Encoding.UTF8.GetByteCount(context.Prefix);
    private readonly HashSet<string> _reportedKeyspaces = [];

    // Each of these is requested once, when an entry first needs it. Its result is null if the request failed.
    private Task<KvClusterMap?>? _map;
    private Task<int?>? _valueBytesMax;
    private long _doubtful;

    /// <summary>Returns the number of entries.</summary>
    /// <exception cref="CommandException">The input is invalid, or an entry would be refused.</exception>
    public async Task<long> CheckAsync(IAsyncEnumerable<EntryLine> entries, CancellationToken cancellationToken)
    {
        var (count, refused) = (0L, 0L);
        await foreach (var entry in entries.WithCancellation(cancellationToken))
        {
            if (lifetimes.Admit(entry) is null) continue;
            if (++count <= EntriesShown)
                reporter.WriteLine(
                    Excerpt.Of($"{context.Show(entry.Key)} = {Printers.Show(entry.Value.Memory)}", lengthMax: 1000));
            if (await RefusalOfAsync(entry, cancellationToken) is not { } refusal) continue;
            if (++refused <= ReportsMax) reporter.WriteLine($"line {entry.Line}: {refusal}");
        }

        if (refused > 0)
            throw new CommandException(ExitCode.Usage, $"the cluster would refuse {refused} of {count} entries");
        reporter.WriteLine("this was a dry run, so nothing was written, and permissions, quotas, indexes and a lowered "
            + "ValueBytesMax were not checked");
        return count;
    }

    private async ValueTask<string?> RefusalOfAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        if (entry.Key.Length == 0) return "the key is empty";
        var (name, keyBytes) = (entry.Keyspace ?? context.Keyspace, _prefixBytes + entry.Key.Length);
        var hasOrdinarySize = keyBytes <= KeyBytesMax && entry.Value.Length <= DefaultValueBytesMax;
        if (hasOrdinarySize && name is ("default" or EtcdKeyspace)) return null;

        var map = await (_map ??= ReadMapAsync(cancellationToken));
        var keyspace = map?.Keyspaces.FirstOrDefault(each => each.Name == name && !each.IsDropping);
        var isMissing = map is not null && keyspace is null;
        if (isMissing && _reportedKeyspaces.Count < ReportsMax && _reportedKeyspaces.Add(name))
            reporter.WriteLine($"line {entry.Line}: the keyspace '{Excerpt.Of(name)}' does not exist. Create it with "
                + $"{context.Console.Program} keyspace create before the import");
        if (hasOrdinarySize) return null;

        var takesLargeRecords = keyspace?.IsEtcd ?? name == EtcdKeyspace;
        if (keyBytes > KeyBytesMax && !takesLargeRecords) return TooLong("key", keyBytes, KeyBytesMax);
        var setting = map is null ? null : await (_valueBytesMax ??= ReadValueBytesMaxAsync(cancellationToken));
        var limit = Math.Min(setting ?? int.MaxValue, takesLargeRecords ? EtcdBytesMax : OrdinaryValueBytesMax);
        if (keyBytes > Math.Max(KeyBytesMax, limit)) return TooLong("key", keyBytes, Math.Max(KeyBytesMax, limit));
        if (entry.Value.Length > limit) return TooLong("value", entry.Value.Length, limit);
        var needed = Math.Max(keyBytes, entry.Value.Length);
        if (setting is null && needed > DefaultValueBytesMax && ++_doubtful <= ReportsMax)
            reporter.WriteLine($"line {entry.Line}: the entry will be refused unless the nodes' setting ValueBytesMax "
                + $"is at least {needed}; its default is {DefaultValueBytesMax}");
        return null;
    }

    private static string TooLong(string part, int bytes, int limit) =>
        $"the {part} has {bytes} bytes; the limit is {limit}";

    private async Task<KvClusterMap?> ReadMapAsync(CancellationToken cancellationToken)
    {
        try
        {
            await using var client = await context.ConnectAsync(cancellationToken);
            return (await ConfirmedKeyspaces.ReadAsync(client, cancellationToken)).Map;
        }
        // The other exceptions report a password or a certificate that cannot be read.
        catch (Exception e) when (e is KvException or CommandException or IOException or UnauthorizedAccessException)
        {
            reporter.WriteLine($"the keyspaces and settings of the cluster cannot be checked: {e.Message}");
            return null;
        }
    }

    /// <summary>Returns the lowest setting, because any node may lead the group that receives a write.</summary>
    private async Task<int?> ReadValueBytesMaxAsync(CancellationToken cancellationToken)
    {
        var cause = "no node returned its settings, which needs the admin permission on the cluster";
        try
        {
            var inspection = await context.DiagnoseAsync(diagnostics => diagnostics.InspectAsync(cancellationToken));
            var lowest = inspection.Nodes.Min(node => int.TryParse(node.Settings?.GetValueOrDefault("ValueBytesMax"),
                CultureInfo.InvariantCulture, out var bytes) ? bytes : (int?)null);
            if (lowest is not null) return lowest;
        }
        catch (KvException e)
        {
            cause = e.Message;
        }
        reporter.WriteLine($"the setting ValueBytesMax cannot be checked: {cause}");
        return null;
    }
}
