using System.Buffers.Binary;
using KvStore.Etcd.V3;
using KvStore.Node;

namespace KvStore.Server.Etcd;

/// <summary>Creates the headers of etcd responses.</summary>
internal sealed class EtcdHeaders(KvNode node, EtcdRevisions revisions)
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

    /// <summary>Returns a header with the newest revision that this node has applied, or 0 without a replica.</summary>
    public ResponseHeader Of(EtcdKeyspace keyspace) =>
        Of(keyspace, node.Hears(keyspace.Group) ? revisions.Applied(keyspace) : 0);
}
