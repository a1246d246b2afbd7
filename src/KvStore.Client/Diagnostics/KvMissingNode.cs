using KvStore.Protocol.Surveys;

namespace KvStore.Client.Diagnostics;

/// <summary>A node that is missing from a report.</summary>
/// <param name="Node">The node's id, or 0 for an endpoint whose id is unknown.</param>
/// <param name="Address">The node's client address.</param>
/// <param name="Cause">The kind of failure.</param>
/// <param name="Detail">A description of the failure.</param>
public sealed record KvMissingNode(ulong Node, string Address, KvMissingCause Cause, string Detail)
{
    internal static KvMissingNode From(MissingNode node) =>
        new(node.Node, node.Address, (KvMissingCause)node.Cause, node.Detail);
}
