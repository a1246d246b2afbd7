using System.Text;
using KvStore.Client.Internal;

namespace KvStore.Client;

/// <summary>
/// A key with its value and metadata. Each range counts its own revisions, so revisions of different ranges are not
/// comparable.
/// </summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value, or empty if only keys were requested.</param>
/// <param name="CreateRevision">The revision at which the key was created.</param>
/// <param name="ModRevision">The revision of the key's last write.</param>
/// <param name="Version">The number of writes since the key was created, starting at 1.</param>
/// <param name="Lease">The lease to which the key is attached, or <see cref="KvLeaseId.None"/>.</param>
public readonly record struct KvEntry(KvBytes Key, KvBytes Value, ulong CreateRevision, ulong ModRevision,
    ulong Version, KvLeaseId Lease)
{
    /// <summary>
    /// The key's remaining TTL when it was read, at least 1 ms, or null if the key has no TTL. It is always null in
    /// watch events, and it does not reflect a lease. As an exception, the backup calls also report the remaining TTL
    /// of a lease that is revoked when its key is overwritten or deleted.
    /// </summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The key decoded as UTF-8.</summary>
    public string KeyText => Encoding.UTF8.GetString(Key.Memory.Span);

    /// <summary>The value decoded as UTF-8.</summary>
    public string ValueText => Encoding.UTF8.GetString(Value.Memory.Span);

    internal static KvEntry From(Protocol.V1.KeyValue kv) =>
        new(new KvBytes(kv.Key.Memory), new KvBytes(kv.Value.Memory), kv.CreateRevision, kv.ModRevision, kv.Version,
            new KvLeaseId(kv.Lease)) { TimeToLive = KeyTtl.FromMilliseconds(kv.TtlMs) };
}

/// <summary>A key with its deserialized value and the metadata that <see cref="KvEntry"/> describes.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">The value, which is never null.</param>
/// <param name="CreateRevision">The revision at which the key was created.</param>
/// <param name="ModRevision">The revision of the key's last write.</param>
/// <param name="Version">The number of writes since the key was created, starting at 1.</param>
/// <param name="Lease">The lease to which the key is attached, or <see cref="KvLeaseId.None"/>.</param>
public sealed record KvEntry<T>(KvBytes Key, T Value, ulong CreateRevision, ulong ModRevision, ulong Version,
    KvLeaseId Lease)
{
    /// <inheritdoc cref="KvEntry.TimeToLive"/>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The key decoded as UTF-8.</summary>
    public string KeyText => Key.ToString();
}
