using Google.Protobuf;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// The state of the store, as learned from etcd's responses. The request generator uses it so that its requests often
/// refer to revisions and leases that exist.
/// </summary>
internal sealed class StoreFacts
{
    public long Revision { get; private set; } = 1;

    /// <summary>The compaction revision, or 0 before the first compaction.</summary>
    public long Compacted { get; private set; }

    public List<long> Leases { get; } = [];

    public void Learn(IMessage request, Outcome outcome)
    {
        if (outcome.Response is null) return;
        Revision = Math.Max(Revision, outcome.Revision);
        if (request is CompactionRequest compaction) Compacted = compaction.Revision;
        if (request is LeaseGrantRequest grant) Leases.Add(grant.ID);
        if (request is LeaseRevokeRequest revoke) Leases.Remove(revoke.ID);
    }
}
