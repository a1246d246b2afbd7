using KvStore.Client.History;

namespace KvStore.Metamorphic.Clients;

/// <summary>A snapshot whose history is retained, as for an export.</summary>
internal sealed record HeldSnapshot(ulong Id, KvSnapshotScope Scope, IReadOnlyList<KvRangeRevision> Parts)
{
    public override string ToString() => $"{Scope.Keyspaces[0]}, hold {Id}";
}
