using KvStore.Client.History;

namespace KvStore.Metamorphic.Clients;

/// <summary>
/// A snapshot with a retention hold, which keeps its revisions readable. An export holds its snapshot in the same way.
/// </summary>
internal sealed record HeldSnapshot(ulong Id, KvSnapshotScope Scope, IReadOnlyList<KvRangeRevision> Parts)
{
    public override string ToString() => $"{Scope.Keyspaces[0]}, hold {Id}";
}
