namespace KvStore.Protocol.Surveys;

/// <summary>A node that gave no answer.</summary>
/// <param name="Node">The node's id, or 0 for an endpoint whose id is unknown.</param>
/// <param name="Address">The node's client address.</param>
/// <param name="Cause">The kind of failure.</param>
/// <param name="Detail">A clause that completes "node 3 is missing: ".</param>
internal sealed record MissingNode(ulong Node, string Address, NoAnswerCause Cause, string Detail)
{
    /// <summary>
    /// Whether the node's machine refused the connection. A node that forwards a call returns only the text of that
    /// error, which contains this word on every system.
    /// </summary>
    public bool IsRefused =>
        Cause == NoAnswerCause.Unreachable && Detail.Contains("refused", StringComparison.OrdinalIgnoreCase);
}
