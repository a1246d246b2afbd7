using System.Security.Cryptography;
using System.Text;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Startup;

/// <summary>
/// Distinguishes a node that has moved (the same token, other peer addresses) from a copy that is meant to be another
/// cluster (another token, other peer addresses). The copy must not start, because it would dial the original nodes.
/// </summary>
/// <remarks>
/// The cluster id is derived from the token and the original peer addresses, so it cannot be used to verify the token
/// after nodes have moved. The file TOKEN therefore stores hashes of the token and of the peer addresses that were last
/// configured with it.
/// </remarks>
/// <param name="options">The node's settings.</param>
/// <param name="directory">The node's data directory.</param>
/// <param name="map">The stored cluster map, or null if there is none.</param>
/// <param name="fileSystem">The file system of the directory.</param>
internal sealed class TokenCheck(NodeOptions options, DataDirectory directory, ClusterMap? map, IFileSystem fileSystem)
{
    private const string FileName = "TOKEN";
    private const string FirstLine = "kvstore-token 1";

    private enum Token { Same, Changed, Unknown }

    private string Cluster => Convert.ToHexStringLower(directory.Identity.ClusterId.Span);

    private bool IsFounder => directory.Identity.Admission == AdmissionState.InitialMember;

    private IEnumerable<InitialNode> Configured =>
        options.Founders.Count == 0 && options.Own is { } own ? [own] : options.Founders;

    private Hashes Current => new(Hash(options.Token),
        Hash(string.Join(' ', Configured.OrderBy(node => node.Id).Select(node => $"{node.Id}={node.PeerAddress}"))));

    /// <summary>Whether the configured token is known to be the token of the directory's cluster.</summary>
    public bool IsSameToken => Compare(Read()) == Token.Same;

    /// <param name="logged">The maps in the log. The last one has the addresses that the node would dial.</param>
    /// <param name="logger">Receives the warning about a changed token.</param>
    /// <exception cref="NodeStartException">Both the token and the peer addresses have changed.</exception>
    public void Run(Lazy<IReadOnlyList<ClusterMap>> logged, ILogger logger)
    {
        var stored = Read();
        var token = Compare(stored);
        var newest = token != Token.Same && logged.Value is [.., var last] ? last : map;
        var known = Configured.Where(node => newest?.Find(node.Id) is not null).ToList();
        var moved = known.Count(node => newest!.Find(node.Id)!.PeerAddress != node.PeerAddress);
        if (token == Token.Changed)
        {
            if (moved > 0 && stored?.Addresses != Current.Addresses) throw Refusal();
            IdentityLogMessages.TokenChanged(logger, Cluster);
            return;
        }
        if (token == Token.Unknown && IsFounder)
        {
            // An earlier release wrote the directory, so the token cannot be verified. Nodes change addresses one at a
            // time, so a directory in which all addresses have changed is a copy.
            if (moved > 1 && moved == known.Count) throw Refusal();
            IdentityLogMessages.TokenAdopted(logger, Cluster);
        }
        if (stored != Current) Store(logger);
    }

    private Token Compare(Hashes? stored)
    {
        var mapped = map?.Nodes.Select(node => new InitialNode(node.Id, node.ClientAddress, node.PeerAddress)).ToList();
        if (GivesClusterId(options.Founders) || (mapped is not null && GivesClusterId(mapped))) return Token.Same;
        if (stored is not null) return stored.Token == Current.Token ? Token.Same : Token.Changed;
        // At cluster versions where the map cannot change, the map still has the original addresses. The configured
        // token did not yield the cluster id with those addresses, so the token must have changed.
        return IsFounder && map?.Supports(ClusterFeature.ChangingMap) == false ? Token.Changed : Token.Unknown;
    }

    private bool GivesClusterId(IReadOnlyList<InitialNode> founders) =>
        directory.Identity.FindBootstrapToken(options.Token, founders) is not null;

    private NodeStartException Refusal() => new(
        $"the data directory {directory.Path} belongs to another cluster: both 'Token' and the peer addresses have "
        + "changed. To move this node, keep its Token. To turn a copy of all data directories into a separate "
        + $"cluster, start each node of the copy with --SeparateFromCluster {Cluster} (docs/operating/copies.md)");

    private Hashes? Read()
    {
        var path = $"{directory.Path}/{FileName}";
        if (DurableFile.Read(fileSystem, path) is not { } content) return null;
        try
        {
            return ChecksummedText.Decode(FirstLine, content) is [["token", var token], ["addresses", var addresses]]
                ? new Hashes(token, addresses)
                : throw new InvalidDataException("expected the lines 'token' and 'addresses'");
        }
        catch (InvalidDataException corruption)
        {
            throw new NodeStartException(
                $"{path} is corrupted ({corruption.Message}): delete it, and start the node with its usual Token",
                corruption);
        }
    }

    private void Store(ILogger logger)
    {
        try
        {
            DurableFile.Write(fileSystem, directory.Path, FileName,
                ChecksummedText.Encode(FirstLine, [$"token {Current.Token}", $"addresses {Current.Addresses}"]));
        }
        catch (DiskFullException full)
        {
            // Tolerate a full disk, so that the node can still start and serve reads. The next start writes the file.
            IdentityLogMessages.NotStored(logger, FileName, full.Message);
        }
    }

    private string Hash(string text) =>
        Convert.ToHexStringLower(HMACSHA256.HashData(directory.Identity.ClusterId.Span, Encoding.UTF8.GetBytes(text)));

    private sealed record Hashes(string Token, string Addresses);
}
