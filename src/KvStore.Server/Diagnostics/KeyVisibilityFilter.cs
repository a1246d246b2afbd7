using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Users;
using KvStore.Storage.Engine;
using ClusterMap = KvStore.StateMachine.Placement.ClusterMap;

namespace KvStore.Server.Diagnostics;

/// <summary>
/// Reveals the keys in a report only if the caller currently has permission to read them. A node that cannot verify its
/// user table reveals no keys. The keys of a dropped keyspace are always hidden.
/// </summary>
internal sealed class KeyVisibilityFilter(AccessGate gate, Caller caller, string method, ClusterMap? map)
{
    /// <summary>
    /// Returns the key for a report, hidden unless the caller may read it. A truncated key requires read permission on
    /// all keys with that prefix.
    /// </summary>
    public ReportedKey OfKey(TruncatedKey key) => Report(key, isPrefix: key.Hash != 0);

    public ReportedKey OfPrefix(TruncatedKey prefix) => Report(prefix, isPrefix: true);

    /// <summary>Returns why the caller may not read all keys with the prefix, or null.</summary>
    public NodeError? CheckPrefix(string keyspace, ByteString prefix) =>
        Check(keyspace, prefix, KeyBounds.Prefix(prefix.Span).End);

    private ReportedKey Report(TruncatedKey key, bool isPrefix)
    {
        if (map?.Find(key.Keyspace)?.Name is not { } keyspace) return new ReportedKey { Hidden = true };
        return (isPrefix ? CheckPrefix(keyspace, key.Head) : Check(keyspace, key.Head, end: null)) is null
            ? new ReportedKey { Keyspace = keyspace, Key = key.Head, Hash = key.Hash }
            : new ReportedKey { Keyspace = keyspace, Hidden = true };
    }

    private NodeError? Check(string keyspace, ByteString key, ReadOnlyMemory<byte>? end) => gate.Check(caller,
        new AccessRequest(method, Scope.Keys)
        {
            Keys = { new KeyAccess("scan", KeyPermissions.Read, keyspace, key.Memory, end) },
        });
}
