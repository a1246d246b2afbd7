using System.Text.Json;

namespace KvStore.Backup.Files;

/// <summary>A lease and its remaining time to live (TTL) at the time <paramref name="At"/>.</summary>
/// <param name="Lease">The id of the lease in the source cluster, or its <see cref="NameIn"/> a keyspace.</param>
/// <param name="TtlMs">The TTL with which the lease was granted.</param>
/// <param name="RemainingMs">The remaining TTL.</param>
/// <param name="At">When the cluster reported the remaining TTL.</param>
internal sealed record BackupLease(string Lease, long TtlMs, long RemainingMs, DateTimeOffset At)
{
    /// <summary>How late an unrenewed lease may expire because of an election or clock skew.</summary>
    private const long LateMs = 2000;

    /// <summary>The name of a lease that belongs to an etcd keyspace, where any id may be in use.</summary>
    public static string NameIn(string keyspace, string id) => $"{keyspace}/{id}";

    /// <summary>The remaining TTL at a time when the lease existed. A lease that outlived it was renewed.</summary>
    public TimeSpan RemainingAt(DateTimeOffset time)
    {
        var remaining = RemainingMs + (long)(At - time).TotalMilliseconds;
        return TimeSpan.FromMilliseconds(remaining < -LateMs ? TtlMs : Math.Clamp(remaining, 0, TtlMs));
    }

    /// <exception cref="FormatException">The element does not describe a lease.</exception>
    public static BackupLease Read(JsonElement json) =>
        JsonSerializer.Deserialize(json, BackupJson.Default.BackupLease) is { TtlMs: >= 0 } lease
        && lease.TtlMs < TimeSpan.MaxValue.TotalMilliseconds - 1
            ? lease : throw new FormatException("A lease has an invalid TTL.");
}
