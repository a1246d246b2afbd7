using System.Buffers.Binary;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Access;

namespace KvStore.Server.Etcd;

/// <summary>Creates the headers of etcd responses.</summary>
internal sealed class EtcdHeaders(KvNode node, AcknowledgedRevisions acknowledged, AccessGate gate)
{
    private readonly ulong _cluster = BinaryPrimitives.ReadUInt64BigEndian(node.ClusterId.Span);

    /// <summary>Each keyspace has its own cluster id, because its revisions are unrelated to those of others.</summary>
    public ResponseHeader Of(EtcdKeyspace keyspace, long revision) => new()
    {
        ClusterId = _cluster ^ keyspace.Range.Keyspace.Value,
        MemberId = node.Id.Value,
        Revision = revision,
        RaftTerm = node.TermOf(keyspace.Group).Value,
    };

    /// <summary>
    /// Returns a header with the newest revision that this node has applied or acknowledged. The revision is 0 if the
    /// caller may not learn it.
    /// </summary>
    public ResponseHeader Of(EtcdKeyspace keyspace) =>
        Of(keyspace, MayInspect(keyspace) ? acknowledged.RevisionOf(keyspace) : 0);

    /// <inheritdoc cref="AccessGate.MayInspect"/>
    public bool MayInspect(EtcdKeyspace keyspace) => gate.MayInspect(keyspace.Caller, keyspace.Name);
}
