using KvStore.Client;

namespace KvStore.Cli.Output;

/// <summary>The remaining TTL and the lease of a key. As in an export, JSON omits them if the key has none.</summary>
internal static class ExpiryCells
{
    public static readonly string[] Columns = ["ttl_ms", "lease"];

    public static object[] Of(KvEntry entry) =>
    [
        entry.TimeToLive is { } ttl ? (long)Math.Ceiling(ttl.TotalMilliseconds) : CommandOutput.Omitted,
        entry.Lease.IsNone ? CommandOutput.Omitted : entry.Lease.ToString(),
    ];
}
