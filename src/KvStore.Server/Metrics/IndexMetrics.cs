using System.Diagnostics.Metrics;
using KvStore.Node;
using KvStore.Node.Indexes;
using KvStore.StateMachine;
using KvStore.StateMachine.Indexes;

namespace KvStore.Server.Metrics;

/// <summary>The metrics of indexes. They follow the cluster map, so the series of a dropped index end.</summary>
internal static class IndexMetrics
{
    public static void Describe(Meter meter, KvNode node)
    {
        PerIndex("kvstore_index_ready", index => index.State == IndexState.Ready ? 1 : 0,
            "1 if the index serves queries, by keyspace, prefix and index.");
        PerIndex("kvstore_index_failed", index => index.State == IndexState.Failed ? 1 : 0,
            "1 if the build has stopped at a duplicate or an invalid record, by keyspace, prefix and index. "
            + "Investigate if it is 1.");
        PerIndex("kvstore_index_build_records", index => (long)index.Progress.Records,
            "Records that the current or last build has read, by keyspace, prefix and index. Investigate if it stops "
            + "increasing before the index is ready.");
        meter.CreateObservableCounter("kvstore_index_locked_reads_total", () => node.ConsistentReads.LockedReads,
            description: "Queries, counts and verifications of indexes that took key locks, because writes to several "
                + "groups kept changing their result.");
        meter.CreateObservableCounter("kvstore_index_problems_total", () => node.IndexVerifier.Problems,
            description: "Differences between indexes and their records that verifications on this node have found. "
                + "Investigate if it increases.");

        void PerIndex(string name, Func<IndexDescriptor, long> value, string description) =>
            meter.CreateObservableGauge(name, () => Measure(value), description: description);

        IEnumerable<Measurement<long>> Measure(Func<IndexDescriptor, long> value) =>
            from index in IndexOperations.Current(node.Map)
            let keyspace = node.Map!.Find(new KeyspaceId(index.Definition.KeyspaceId))
            where keyspace is not null
            let prefix = new KeyLabel(LabelOf(index.Definition.Prefix.Span), keyspace.Name, index.Definition.Prefix)
            select new Measurement<long>(value(index), new("keyspace", keyspace.Name), new("prefix", prefix),
                new("index", prefix with { Text = index.Definition.Name }));
    }

    /// <summary>Returns a prefix as text if it is printable ASCII, and otherwise in hexadecimal.</summary>
    private static string LabelOf(ReadOnlySpan<byte> prefix) => prefix.ContainsAnyExceptInRange((byte)' ', (byte)'~')
        ? $"0x{Convert.ToHexStringLower(prefix)}" : System.Text.Encoding.ASCII.GetString(prefix);
}
