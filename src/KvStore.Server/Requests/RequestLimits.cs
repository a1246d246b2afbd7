using Google.Protobuf;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.Server.Forwarding;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using Route = KvStore.Protocol.V1.Route;

namespace KvStore.Server.Requests;

/// <summary>
/// The limits of a single request (docs/reference/limits.md), and the settings for sessions and leases that are created
/// through this node. Each error names the field and the limit.
/// </summary>
internal sealed class RequestLimits(KvStoreServerOptions options, KvNode node)
{
    /// <summary>
    /// The size limit for requests that need no sign-in. The largest such request holds a name and a password.
    /// </summary>
    public const int OpenRequestBytesMax = 64 << 10;

    private readonly CommandLimits _ordinary = CommandLimits.ForOrdinary(options.ValueBytesMax);
    private readonly CommandLimits _etcd = CommandLimits.ForEtcd(options.ValueBytesMax);

    public TimeSpan SessionTimeToLive { get; } = TimeSpan.FromSeconds(options.SessionTimeToLiveSeconds);

    /// <summary>The size limit for a group's leases and their keys. A group adopts it with the next grant.</summary>
    public long LeaseBytesMax { get; } = (long)options.LeaseMebibytesMax << 20;

    /// <summary>The size limit of every gRPC message that a node receives.</summary>
    public static int MessageBytesMax(KvStoreServerOptions options) =>
        CommandLimits.ForEtcd(options.ValueBytesMax).LargestBatch;

    /// <summary>
    /// Returns the maximum key length for reads. A read stores nothing, so the limit depends neither on the settings
    /// nor on the cluster version.
    /// </summary>
    public static int LongestKeyRead(bool isEtcd) => CommandLimits.Frozen(isEtcd, ClusterVersions.Newest).LongestKey;

    /// <summary>The limits for writes to a range.</summary>
    public CommandLimits Of(RangeDescriptor range) => range.IsEtcd ? _etcd : _ordinary;

    /// <summary>Checks a batch of writes.</summary>
    /// <param name="batch">The serialized commands.</param>
    /// <param name="range">The range of the batch's route, or null if this node does not know it.</param>
    /// <param name="validated">The batch, if it is accepted.</param>
    public CommandRefusal? Check(ReadOnlyMemory<byte> batch, RangeDescriptor? range, out ValidatedCommands validated) =>
        CommandValidator.Check(batch, range is null ? _ordinary : Of(range), out validated, range?.Colocation);

    /// <summary>Whether an etcd keyspace accepts the batch.</summary>
    public bool SuitsEtcd(ReadOnlyMemory<byte> batch) => CommandValidator.Check(batch, _etcd, out _) is null;

    /// <summary>Refuses a request before it is forwarded. The leader checks a write with <see cref="Check"/>.</summary>
    public void CheckKey(ByteString key, string keyspace, Route? route)
    {
        if (key.IsEmpty) throw Invalid("key: must not be empty");
        if (key.Length > CommandLimits.KeyBytesMax && LongestKeyRead(MayBeEtcd(keyspace, route)) is var limit
            && key.Length > limit)
            throw Invalid($"key: {key.Length} bytes; the limit is {limit}");
    }

    /// <inheritdoc cref="CheckKey"/>
    public void CheckValue(ByteString value, string field, string keyspace, Route? route)
    {
        if (value.Length > _ordinary.ValueBytesMax
            && (MayBeEtcd(keyspace, route) ? _etcd : _ordinary).ValueBytesMax is var limit && value.Length > limit)
            throw Invalid($"{field}: {value.Length} bytes; the limit is {limit}");
    }

    /// <summary>
    /// Returns whether the request may be for an etcd keyspace. This includes a keyspace or route that this node does
    /// not know, because such a request is rejected later.
    /// </summary>
    private bool MayBeEtcd(string keyspace, Route? route) => route is null
        ? node.Map?.FindKeyspace(RangeResolver.OrDefault(keyspace)) is not { IsEtcd: false }
        : node.Map?.Find(new RangeId(route.RangeId)) is not { IsEtcd: false };

    private static Exception Invalid(string message) =>
        new NodeException(new NodeError(NodeErrorCode.InvalidArgument, message));
}
