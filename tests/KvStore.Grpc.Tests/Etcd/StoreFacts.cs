using Google.Protobuf;
using KvStore.Etcd.V3;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>What etcd's responses have revealed, so that generated requests often refer to things that exist.</summary>
internal sealed class StoreFacts
{
    public long Revision { get; private set; } = 1;

    /// <summary>0 before the first compaction.</summary>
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
