using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Startup;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Configuration;
using KvStore.Server.Tls;
using KvStore.StateMachine.Placement;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Membership;

/// <summary>
/// The way of a node into a running cluster: it asks the nodes that <see cref="KvStoreServerOptions.Join"/> names for a
/// place, until one of them gives it or says why there is none, and keeps it in its data directory.
/// </summary>
/// <param name="options">The node's settings.</param>
/// <param name="files">The disk of the data directory.</param>
/// <param name="tls">How it speaks TLS; null: it does not.</param>
/// <param name="logger">Told of what it waits for.</param>
internal sealed class ClusterJoiner(KvStoreServerOptions options, IFileSystem files, NodeTls? tls, ILogger logger)
{
    private static readonly TimeSpan CallTime = TimeSpan.FromSeconds(10);
    /// <summary>In which the founders of a new cluster get to know each other.</summary>
    private static readonly TimeSpan MomentOfFounders = TimeSpan.FromSeconds(1);
    private const int AttemptsAtLostPlace = 6;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);
    /// <summary>A start does not wait for long for a node that only confirms what the directory says.</summary>
    private static readonly TimeSpan CompareTime = TimeSpan.FromSeconds(1);

    /// <summary>The URLs of the setting; null when one is none.</summary>
    /// <param name="join">The setting.</param>
    /// <param name="mode">Those without a scheme have TLS where it is required.</param>
    public static IReadOnlyList<string>? AddressesOf(string join, TlsMode mode)
    {
        var urls = new List<string>();
        foreach (var text in join.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var scheme = mode == TlsMode.Required ? "https" : "http";
            var url = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
            if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https")
                || uri.PathAndQuery != "/")
                return null;
            urls.Add(url);
        }
        return urls.Count > 0 ? urls : null;
    }

    /// <summary>Returns when the data directory is that of a node of the cluster.</summary>
    /// <exception cref="NodeStartException">The cluster says why it does not take this node.</exception>
    public async Task EnterAsync(CancellationToken cancellationToken)
    {
        if (AddressesOf(options.Join, options.Tls) is not { } nodes) return;
        var seed = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        using var directory = JoiningDirectory.Open(options.DataDirectory, files, seed);
        if (directory is null) return;
        var request = Request(options.NodeId, directory.Incarnation);
        for (var attempt = 0; ; attempt++)
        {
            var url = nodes[attempt % nodes.Count];
            var answer = await AskAsync(url, request, cancellationToken).ConfigureAwait(false);
            if (answer.Place is { } place)
            {
                directory.Take(place.ClusterId.Memory, new NodeId(place.NodeId), new ReplicaId(place.LostReplicaId));
                JoinLog.Joined(logger, place.NodeId, Convert.ToHexStringLower(place.ClusterId.Span));
                return;
            }

            // Whoever has lost its disk a moment ago still counts as alive.
            var mayChange = options.NodeId > 0 && attempt < AttemptsAtLostPlace;
            if (answer.Code == StatusCode.InvalidArgument
                || (answer.Code == StatusCode.FailedPrecondition && !mayChange))
                throw new NodeStartException($"the cluster at {url} does not take this node: {answer.Reason}");
            if (answer.Code == StatusCode.Unimplemented)
                throw new NodeStartException($"{url} is no node of a release that others can join");
            if (answer.Code == StatusCode.NotFound
                && await ClusterAtAsync(url, cancellationToken).ConfigureAwait(false) is { Length: > 0 } cluster)
            {
                // The node opens, and waits for the place of the lost one.
                directory.Take(Convert.FromHexString(cluster), new NodeId(options.NodeId), NodeIdentity.NoPlaceYet);
                return;
            }

            JoinLog.Waits(logger, url, answer.Reason);
            await Task.Delay(Pause, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// A node that has lost its disk, or comes in the place of one that has, asks for its place until somebody gives it
    /// (kvctl node replace). A founder of a new cluster, or one that was never there before, is known to the others
    /// after a moment, and asks for nothing.
    /// </summary>
    public async Task ReturnAsync(KvNode node, CancellationToken cancellationToken)
    {
        var founders = options.Founders.Where(founder => founder.NodeId != options.NodeId);
        var others = options.Join.Length > 0 ? options.Join
            : string.Join(',', founders.Select(founder => founder.ClientAddress));
        var nodes = AddressesOf(others, options.Tls) ?? [];
        var request = Request(node.Id.Value, node.Identity.Incarnation);
        await Task.Delay(MomentOfFounders, cancellationToken).ConfigureAwait(false);
        for (var attempt = 0; node.Membership.AwaitsAdmission && nodes.Count > 0; attempt++)
        {
            var url = nodes[attempt % nodes.Count];
            // The place would be of no use to it.
            var answer = await ClusterAtAsync(url, cancellationToken).ConfigureAwait(false) is { } there
                && there != Convert.ToHexStringLower(node.ClusterId.Span)
                ? new Answer(null, StatusCode.FailedPrecondition,
                    $"the cluster at {url} was founded with another 'token' or other 'founders': correct them, or "
                    + $"give --join {url} instead, and start with an empty data directory")
                : await AskAsync(url, request, cancellationToken).ConfigureAwait(false);
            if (answer.Place is { } place && place.ClusterId.Span.SequenceEqual(node.ClusterId.Span))
                node.Membership.ReplaceLostNode(new ReplicaId(place.LostReplicaId));
            else if (answer.Code is StatusCode.NotFound or StatusCode.FailedPrecondition)
            {
                node.Membership.AdmissionRefused(answer.Reason);
                JoinLog.Waits(logger, url, answer.Reason);
            }

            await Task.Delay(Pause, cancellationToken).ConfigureAwait(false);
        }
    }

    private AddNodeRequest Request(ulong node, ReadOnlyMemory<byte> incarnation) => new()
    {
        NodeId = node, Incarnation = UnsafeByteOperations.UnsafeWrap(incarnation),
        ClientAddress = options.ClientAddress, PeerAddress = options.PeerAddress, Zone = options.Zone,
        ClusterVersion = ClusterVersions.Newest,
        Release = typeof(ClusterJoiner).Assembly.GetName().Version!.ToString(3),
    };

    /// <summary>Refuses a directory of another cluster than the one that the node is told to join.</summary>
    /// <exception cref="NodeStartException">It is of another one.</exception>
    public async Task CompareAsync(ReadOnlyMemory<byte> clusterId, CancellationToken cancellationToken)
    {
        if (AddressesOf(options.Join, options.Tls) is not { } nodes) return;
        // It may be down: the directory says enough, and nodes of other clusters refuse this one.
        if (await ClusterAtAsync(nodes[0], cancellationToken).ConfigureAwait(false) is not { } there) return;
        if (there != Convert.ToHexStringLower(clusterId.Span))
            throw new NodeStartException(
                $"the data directory {options.DataDirectory} belongs to another cluster than {nodes[0]}, which 'join' "
                + "names: give the node a directory of its own, or correct 'join'");
    }

    /// <summary>Null when the node does not answer.</summary>
    private async Task<string?> ClusterAtAsync(string url, CancellationToken cancellationToken)
    {
        using var channel = NodeChannel.Open(url, tls: tls?.ClientToAny());
        try
        {
            var status = await new Cluster.ClusterClient(channel).StatusAsync(new StatusRequest(),
                deadline: DateTime.UtcNow + CompareTime, cancellationToken: cancellationToken)
                .ResponseAsync.ConfigureAwait(false);
            return status.ClusterId;
        }
        catch (RpcException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <exception cref="OperationCanceledException">As the caller wants.</exception>
    private async Task<Answer> AskAsync(string url, AddNodeRequest request, CancellationToken cancellationToken)
    {
        using var channel = NodeChannel.Open(url, tls: tls?.ClientToAny());
        try
        {
            var place = await new Members.MembersClient(channel).AddNodeAsync(request,
                deadline: DateTime.UtcNow + CallTime, cancellationToken: cancellationToken)
                .ResponseAsync.ConfigureAwait(false);
            return new Answer(place, StatusCode.OK, "");
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new Answer(null, e.StatusCode, e.Status.Detail);
        }
    }

    private readonly record struct Answer(AddNodeResponse? Place, StatusCode Code, string Reason);
}
