using KvStore.Protocol.Surveys;

namespace KvStore.Server.WebConsole;

/// <summary>A node whose data is missing from a report.</summary>
/// <param name="Detail">As in <see cref="MissingNode.Detail"/>.</param>
internal sealed record MissingNodeView(ulong Node, string Detail)
{
    public static MissingNodeView[] Of(IEnumerable<MissingNode> nodes) =>
        [.. nodes.Select(node => new MissingNodeView(node.Node, node.Detail))];
}
