using System.Text;
using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// The per-tenant indexes of a cluster map. They only choose the node that is asked first, and any node serves a query,
/// so an outdated list costs time but never changes a result. Immutable.
/// </summary>
internal sealed class TenantIndexes(IEnumerable<KeyspaceDescriptor> keyspaces)
{
    private readonly Dictionary<IndexName, string> _subprefixes = keyspaces.SelectMany(keyspace => keyspace.Indexes)
        .Where(index => index.Fields is [{ Type: IndexFieldType.Tenant }, ..]).DistinctBy(index => index.Index)
        .ToDictionary(index => index.Index, index => index.Fields[0].Subprefix);

    public bool Contains(IndexName index) => _subprefixes.ContainsKey(index);

    /// <summary>Returns the first key that a query can select, whose group usually stores the entries too.</summary>
    public ByteString FirstKeyOf(IndexName index, IReadOnlyList<KvKeyPart> equal) =>
        equal is [{ Kind: KvKeyPartKind.String } tenant, ..] && _subprefixes.TryGetValue(index, out var subprefix)
            ? UnsafeByteOperations.UnsafeWrap(
                (byte[])[.. index.Prefix.Span, .. Encoding.UTF8.GetBytes($"{tenant.AsString()}/{subprefix}")])
            : index.Prefix;
}
