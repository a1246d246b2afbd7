using System.Globalization;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Startup;

/// <summary>
/// Turns the copy of a data directory into a member of a separate cluster. Every node of the copy derives the same new
/// cluster id from the new token and initial members, and the nodes of the original cluster refuse that id. The
/// replicated state is unchanged, so the cluster map keeps the original id. Nodes and clients use the id in IDENTITY.
/// </summary>
internal static class ClonedClusterConverter
{
    private const string FileName = "SEPARATED";
    private const string FirstLine = "kvstore-separated 1";

    /// <summary>
    /// Separates the directory if <see cref="NodeOptions.SeparateFromCluster"/> names its cluster. The new IDENTITY is
    /// written last, so a start that is interrupted can be repeated.
    /// </summary>
    /// <returns>The relocated nodes, or none if the directory was never separated.</returns>
    /// <exception cref="NodeStartException">The settings do not describe a separate cluster.</exception>
    public static IReadOnlyList<Relocation> Run(NodeOptions options, DataDirectory directory, ClusterMap? map,
        Lazy<IReadOnlyList<ClusterMap>> logged, IFileSystem fileSystem, ILogger logger)
    {
        var cluster = Convert.ToHexStringLower(directory.Identity.ClusterId.Span);
        if (cluster.Equals(options.SeparateFromCluster, StringComparison.OrdinalIgnoreCase))
        {
            Separate(options, directory, logged.Value, fileSystem);
            IdentityLogMessages.Separated(
                logger, directory.Path, cluster, Convert.ToHexStringLower(directory.Identity.ClusterId.Span));
        }
        else if (options.SeparateFromCluster.Length > 0 && map is not null
            && map.ClusterId.Span.SequenceEqual(directory.Identity.ClusterId.Span))
        {
            throw Refusal(directory, $"it belongs to cluster {cluster}, not to {options.SeparateFromCluster}");
        }
        return Read(directory, fileSystem);
    }

    /// <summary>
    /// Makes the directory a member of the new cluster. It records a replacement for every address that a node has in
    /// any of the maps, because each of these maps may still take effect.
    /// </summary>
    private static void Separate(
        NodeOptions options, DataDirectory directory, IReadOnlyList<ClusterMap> maps, IFileSystem fileSystem)
    {
        if (maps is not [var map, ..])
            throw Refusal(directory, "it holds no cluster map. Copy the directory of a healthy node");
        if (new TokenCheck(options, directory, map, fileSystem).IsSameToken)
            throw Refusal(directory, "'Token' is that of the original cluster. Give the copy a Token of its own");
        var nodes = maps[^1].Nodes.OrderBy(node => node.Id).ToList();
        var founders = options.Founders.OrderBy(founder => founder.Id).ToList();
        if (!nodes.Select(node => node.Id).SequenceEqual(founders.Select(founder => founder.Id)))
        {
            throw Refusal(directory,
                $"'Founders' must list the nodes {string.Join(", ", nodes.Select(node => node.Id))} with their "
                + "addresses in the copy");
        }
        var cluster = ClusterId.Compute(options.Token, founders);
        var lines = maps.SelectMany(each => each.Nodes).Join(founders, node => node.Id, copy => copy.Id, (node, copy) =>
            $"{node.Id} {node.ClientAddress} {node.PeerAddress} {copy.ClientAddress} {copy.PeerAddress}").Distinct();
        DurableFile.Write(fileSystem, directory.Path, FileName,
            ChecksummedText.Encode(FirstLine, lines.Prepend($"cluster {Convert.ToHexStringLower(cluster.Span)}")));
        directory.ChangeCluster(cluster);
    }

    private static List<Relocation> Read(DataDirectory directory, IFileSystem fileSystem)
    {
        var path = $"{directory.Path}/{FileName}";
        if (DurableFile.Read(fileSystem, path) is not { } content) return [];
        try
        {
            var lines = ChecksummedText.Decode(FirstLine, content);
            if (lines is not [["cluster", var cluster], ..]) throw new InvalidDataException("it names no cluster");
            // If the file names a different cluster id, the separation was interrupted before IDENTITY was rewritten.
            return cluster == Convert.ToHexStringLower(directory.Identity.ClusterId.Span)
                ? [.. lines.Skip(1).Select(Parse)] : [];
        }
        catch (Exception corruption) when (corruption is InvalidDataException or FormatException or OverflowException)
        {
            throw new NodeStartException(
                $"{path} is corrupted ({corruption.Message}): start this node with an empty data directory, then run "
                + "kvctl node replace", corruption);
        }
    }

    private static Relocation Parse(string[] line)
    {
        if (line is not [var node, var client, var peer, var copyClient, var copyPeer])
            throw new InvalidDataException("expected a node id and four addresses");
        var id = new NodeId(ulong.Parse(node, CultureInfo.InvariantCulture));
        return new Relocation(new InitialNode(id, client, peer), new InitialNode(id, copyClient, copyPeer));
    }

    private static NodeStartException Refusal(DataDirectory directory, string reason) =>
        new($"SeparateFromCluster cannot be applied to the data directory {directory.Path}: {reason}");
}
