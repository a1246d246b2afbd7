using KvStore.Protocol.V1.Locking;

namespace KvStore.Client.Elections;

/// <summary>The leader of an election.</summary>
/// <param name="FencingToken">The leader's fencing token, which is greater than that of every earlier leader.</param>
/// <param name="Value">The value that the leader has published.</param>
/// <param name="Lease">The lease on which the leadership depends.</param>
public sealed record KvLeader(ulong FencingToken, KvBytes Value, KvLeaseId Lease)
{
    internal static KvLeader? From(LeaderResponse response) =>
        response.Token == 0
            ? null : new KvLeader(response.Token, new KvBytes(response.Value.Memory), new KvLeaseId(response.Lease));
}
