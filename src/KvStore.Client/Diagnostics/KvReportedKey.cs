using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>A key or a prefix in a report.</summary>
/// <param name="Keyspace">The keyspace, or an empty string if it has been dropped.</param>
/// <param name="Key">The key or prefix. It is null if the caller may not read the key, or may not read every key with
/// the prefix.</param>
/// <param name="IsTruncated">Whether the key is longer than the 192 bytes that are reported.</param>
public sealed record KvReportedKey(string Keyspace, KvBytes? Key, bool IsTruncated)
{
    internal static KvReportedKey From(ReportedKey key) =>
        new(key.Keyspace, key.Hidden ? default(KvBytes?) : new KvBytes(key.Key.Memory), key.Hash != 0);
}
