using System.ComponentModel;
using KvStore.Protocol.V1;

namespace KvStore.Client.History;

/// <summary>A keyspace that was dropped recently.</summary>
/// <param name="Id">The keyspace's id.</param>
/// <param name="Name">The keyspace's name.</param>
/// <param name="Time">When the drop began.</param>
/// <param name="UnsavedHolds">The retention holds whose backups had not saved all writes before that time.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record KvDroppedKeyspace(ulong Id, string Name, DateTimeOffset Time, IReadOnlyList<string> UnsavedHolds)
{
    internal static KvDroppedKeyspace From(DroppedKeyspace drop) =>
        new(drop.KeyspaceId, drop.Name, DateTimeOffset.FromUnixTimeMilliseconds(drop.UnixTimeMs),
            [.. drop.UnsavedHolds]);
}
