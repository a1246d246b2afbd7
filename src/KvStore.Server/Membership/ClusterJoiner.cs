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
/// Requests this node's admission to a running cluster. It retries the nodes in
/// <see cref="KvStoreServerOptions.Join"/>, or the other initial members, until one admits or refuses it.
/// <see cref="KvStore.Node.Membership.NodeMembership"/> owns the resulting state.
/// </summary>
/// <param name="options">The node's settings.</param>
/// <param name="files">The file system of the data directory.</param>
/// <param name="tls">The node's TLS configuration, or null for plain text.</param>
/// <param name="logger">Receives the reasons why the node is still waiting.</param>
internal sealed class ClusterJoiner(KvStoreServerOptions options, IFileSystem files, NodeTls? tls, ILogger logger)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);
    /// <summary>The time that the initial members of a new cluster get to complete their handshakes.</summary>
    private static readonly TimeSpan BootstrapDelay = TimeSpan.FromSeconds(1);
    private const int ReplacementAttempts = 6;
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    /// <summary>The timeout for reading a cluster id. It is short, because the call must not delay a start.</summary>
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(1);

    private bool _hasWarnedOfPlaintext;

    private bool HasKey => options is not { EncryptionKeyFile: "", EncryptionKeyCommand: "" };

    /// <summary>A previous key without a current one is the request to switch encryption off.</summary>
    private bool MayJoinEncryptedCluster =>
        HasKey || options is not { EncryptionPreviousKeyFile: "", EncryptionPreviousKeyCommand: "" };

    /// <summary>Opens the channel to a URL. A simulation replaces it.</summary>
    public Func<string, ChannelBase> Channels { get; init; } = url => NodeChannel.Open(url, tls: tls?.ClientToAny());

    /// <summary>
    /// Obtains a node identity for a new data directory. Returns when the directory is admitted or is awaiting a
    /// replacement, and immediately if it already has an identity or the node is not configured to join.
    /// </summary>
    /// <exception cref="NodeStartException">The cluster refused the node.</exception>
    public async Task JoinAsync(CancellationToken cancellationToken)
    {
        if (NodesToAsk(options.Join) is not { } nodes) return;
        var seed = Ambient.NewId();
        using var directory = JoiningNodeDirectory.Open(options.DataDirectory, files, seed);
        if (directory is null) return;
        // Check the certificate before joining, so that a process that cannot run as this node does not take over its
        // identity.
        if (options.NodeId > 0) tls?.RequireCertificateFor(new NodeId(options.NodeId));
        var request = Request(options.NodeId, directory.Incarnation);
        for (int attempt = 0, refusals = 0; ; attempt++)
        {
            var url = nodes[attempt % nodes.Count];
            var response = await RequestAdmissionAsync(url, request, cancellationToken).ConfigureAwait(false);
            // Retry a refusal a few times, because the cluster still considers a node alive just after it has lost its
            // disk, and so refuses its replacement.
            var mayRetry = options.NodeId > 0 && refusals < ReplacementAttempts;
            if (response.Outcome == AdmissionOutcome.Refused) refusals++;
            switch (response)
            {
                case { Outcome: AdmissionOutcome.Admitted, Identity: { } given }:
                    directory.Admit(
                        given.ClusterId.Memory, new NodeId(given.NodeId), new ReplicaId(given.LostReplicaId));
                    JoinLogMessages.Joined(logger, given.NodeId, Convert.ToHexStringLower(given.ClusterId.Span));
                    return;
                case { Outcome: AdmissionOutcome.AwaitingOperator } when options.ReplaceLostNode:
                    // Request the replacement. Its response may be lost without harm, because the next join request
                    // receives the node identity.
                    response = response with
                    {
                        Reason = await RequestReplacementAsync(url, cancellationToken).ConfigureAwait(false),
                    };
                    break;
                case { Outcome: AdmissionOutcome.AwaitingOperator }:
                    if (await ClusterAtAsync(url, cancellationToken).ConfigureAwait(false) is not { Length: > 0 } id)
                        break;
                    // The node starts without replicas, so that its readiness probe can name the command to run.
                    directory.AwaitReplacement(Convert.FromHexString(id), new NodeId(options.NodeId));
                    return;
                case { Outcome: AdmissionOutcome.Invalid }:
                case { Outcome: AdmissionOutcome.Refused } when !mayRetry:
                    throw new NodeStartException($"the cluster at {url} refused this node: {response.Reason}");
                case { Outcome: AdmissionOutcome.Unsupported }:
                    throw new NodeStartException(
                        $"cannot join through {url}: it is not a KvStore node of a release that supports joining");
            }
            if (response.Silence is { } silence) JoinLogMessages.GetsNoAnswer(logger, url, silence);
            else JoinLogMessages.Waits(logger, url, response.Reason);
            await Ambient.Delay(RetryInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Requests admission for a started node that has no replicas, until an operator runs <c>kvctl node replace</c>. An
    /// initial member of a new cluster normally finishes bootstrapping before the first request is due.
    /// </summary>
    public async Task AwaitAdmissionAsync(KvNode node, CancellationToken cancellationToken)
    {
        var founders = options.Founders.Where(founder => founder.NodeId != options.NodeId);
        var others = options.Join.Length > 0 ? options.Join
            : string.Join(',', founders.Select(founder => founder.ClientAddress));
        var nodes = NodesToAsk(others) ?? [];
        var request = Request(node.Id.Value, node.Identity.Incarnation);
        await Ambient.Delay(BootstrapDelay, cancellationToken).ConfigureAwait(false);
        for (var attempt = 0; node.Membership.AwaitsAdmission && nodes.Count > 0; attempt++)
        {
            var url = nodes[attempt % nodes.Count];
            // Do not ask a node of another cluster for admission, because this data directory could not use an identity
            // from that cluster.
            var response = await ClusterAtAsync(url, cancellationToken).ConfigureAwait(false) is { } there
                && there != Convert.ToHexStringLower(node.ClusterId.Span)
                ? new AdmissionResponse(AdmissionOutcome.Refused,
                    $"the cluster at {url} was bootstrapped with a different Token or Founders: correct them, or "
                    + $"use --join {url} instead, and start with an empty data directory")
                : await RequestAdmissionAsync(url, request, cancellationToken).ConfigureAwait(false);
            if (response.Identity is { } given && given.ClusterId.Span.SequenceEqual(node.ClusterId.Span))
                node.Membership.ReplaceLostNode(new ReplicaId(given.LostReplicaId));
            else if (response.Outcome is AdmissionOutcome.AwaitingOperator or AdmissionOutcome.Refused)
            {
                var cause = response.Outcome == AdmissionOutcome.AwaitingOperator
                    ? NodeErrorReason.NodeWiped : NodeErrorReason.Other;
                Ambient.Sometimes("a wiped node waits for its replacement");
                node.Membership.AdmissionRefused(new ReadinessFailure(cause, response.Reason));
                JoinLogMessages.Waits(logger, url, response.Reason);
            }
            await Ambient.Delay(RetryInterval, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Returns the listed endpoints without this node's own. All nodes may share one list, and this node cannot answer
    /// before it has started.
    /// </summary>
    private IReadOnlyList<string>? NodesToAsk(string list)
    {
        var all = AddressText.UrlsOf(list, options.Tls);
        var others = all?.Where(url => !url.EndsWith($"://{options.ClientAddress}", StringComparison.Ordinal)).ToList();
        return others is { Count: > 0 } ? others : all;
    }

    /// <summary>
    /// Makes the call of <c>kvctl node replace</c>, and describes its result. The cluster refuses it while the old node
    /// responds, and gives the new node only new replica ids, so no replica can vote twice.
    /// </summary>
    private async Task<string> RequestReplacementAsync(string url, CancellationToken cancellationToken)
    {
        var channel = Channels(url);
        using var closing = channel as IDisposable;
        try
        {
            await new Members.MembersClient(channel).ReplaceNodeAsync(
                new ReplaceNodeRequest { NodeId = options.NodeId }, deadline: Ambient.UtcNow + CallTimeout,
                cancellationToken: cancellationToken).ResponseAsync.ConfigureAwait(false);
            return $"node {options.NodeId} has lost its data, and this node is replacing it";
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return e.Status.Detail;
        }
    }

    private AddNodeRequest Request(ulong node, ReadOnlyMemory<byte> incarnation) => new()
    {
        NodeId = node, Incarnation = UnsafeByteOperations.UnsafeWrap(incarnation),
        ClientAddress = options.ClientAddress, PeerAddress = options.PeerAddress, Zone = options.Zone,
        Region = options.Region, ClusterVersion = ClusterVersions.Newest,
        Release = typeof(ClusterJoiner).Assembly.GetName().Version!.ToString(3),
    };

    /// <summary>Checks that the data directory belongs to the cluster that the node is configured to join.</summary>
    /// <exception cref="NodeStartException">The directory belongs to another cluster.</exception>
    public async Task CheckClusterAsync(ReadOnlyMemory<byte> clusterId, CancellationToken cancellationToken)
    {
        if (NodesToAsk(options.Join) is not { } nodes) return;
        // The endpoint may be down. The node can still start, because nodes of another cluster would refuse it.
        if (await ClusterAtAsync(nodes[0], cancellationToken).ConfigureAwait(false) is not { } there) return;
        if (there != Convert.ToHexStringLower(clusterId.Span))
            throw new NodeStartException(
                $"the data directory {options.DataDirectory} belongs to another cluster than {nodes[0]}, which the "
                + "setting Join names; use a new data directory, or correct Join");
    }

    /// <summary>
    /// Returns the cluster id that the endpoint reports, or null if the call fails. Logs a warning if that node
    /// encrypts its data and this node does not.
    /// </summary>
    private async Task<string?> ClusterAtAsync(string url, CancellationToken cancellationToken)
    {
        var channel = Channels(url);
        using var closing = channel as IDisposable;
        try
        {
            var status = await new Cluster.ClusterClient(channel).StatusAsync(new StatusRequest(),
                deadline: Ambient.UtcNow + StatusTimeout, cancellationToken: cancellationToken)
                .ResponseAsync.ConfigureAwait(false);
            if (status.Encryption is { Enabled: true } && !HasKey && !_hasWarnedOfPlaintext)
            {
                _hasWarnedOfPlaintext = true;
                JoinLogMessages.LacksMasterKey(logger, status.NodeId);
            }
            return status.ClusterId;
        }
        catch (RpcException) when (!cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private async Task<AdmissionResponse> RequestAdmissionAsync(
        string url, AddNodeRequest request, CancellationToken cancellationToken)
    {
        var channel = Channels(url);
        using var closing = channel as IDisposable;
        try
        {
            if (!MayJoinEncryptedCluster)
            {
                var status = await new Cluster.ClusterClient(channel).StatusAsync(new StatusRequest(),
                    deadline: Ambient.UtcNow + CallTimeout, cancellationToken: cancellationToken)
                    .ResponseAsync.ConfigureAwait(false);
                if (status.Encryption is { Enabled: true })
                    return new AdmissionResponse(AdmissionOutcome.Refused,
                        $"node {status.NodeId} encrypts its data, and this node would store plaintext: set "
                        + "EncryptionKeyFile or EncryptionKeyCommand, or only EncryptionPreviousKeyFile to switch "
                        + "encryption off; see the upgrade steps of 0.10.0");
            }

            return AdmissionResponse.Of(await new Members.MembersClient(channel).AddNodeAsync(request,
                deadline: Ambient.UtcNow + CallTimeout, cancellationToken: cancellationToken)
                .ResponseAsync.ConfigureAwait(false));
        }
        catch (RpcException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return AdmissionResponse.Of(e.Status);
        }
    }
}
