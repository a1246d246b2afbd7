using Grpc.Core;
using KvStore.Protocol.V1;
using KvStore.Server.Access;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Methods;

/// <summary>
/// The declaration of a gRPC method, or of a route of the HTTP API or the console. The stages and the transports read
/// it, and never choose their behaviour by a name.
/// </summary>
internal record ApiMethod(string Name, CallEffect Effect, AccessRule Access, TimeLimit TimeLimit, MemoryClass Memory,
    ServedBy ServedBy)
{
    public ApiKind Api { get; init; }

    /// <summary>The gRPC method with its marshallers, or null for a route.</summary>
    public IMethod? Wire { get; init; }

    /// <summary>Whether a request may stay open for as long as its client wants.</summary>
    public bool IsStream { get; init; }

    /// <summary>Whether a route of the HTTP API serves callers that are not authenticated.</summary>
    public bool IsPublic { get; init; }

    /// <summary>Whether small calls are forwarded in peer frames instead of by gRPC.</summary>
    public bool InFrames { get; init; }

    /// <summary>Whether a call renews or finishes earlier work, so that an overload must not delay it.</summary>
    public bool ContinuesWork { get; init; }

    /// <summary>
    /// Whether the method is served while the cluster version is below the minimum. Such methods show the cluster's
    /// status or recover its quorum.
    /// </summary>
    public bool ServesBeforeRaise { get; init; }

    public BulkLoad Bulk { get; init; }

    /// <summary>Whether the handler of a stream closes it when the server stops.</summary>
    public bool ClosesItself { get; init; }

    /// <summary>Whether a standby refuses an etcd call with the code on which clients try another endpoint.</summary>
    public bool IsRetriedOnStandby { get; init; }

    /// <summary>The paths after <c>/v3/</c> at which the JSON gateway serves an etcd method.</summary>
    public string[] Paths { get; init; } = [];

    /// <summary>Returns the effect of a request that has an id, and null for one that has none.</summary>
    public Func<object, CallEffect?>? EffectOfId { get; init; }

    /// <summary>Returns the lock that a request names. <see cref="ServedBy.LockHome"/> requires it.</summary>
    public Func<object, string>? LockOf { get; init; }

    public string FullName => Wire?.FullName ?? Name;

    public bool IsRoute => Api is ApiKind.Http or ApiKind.Console;

    public bool MayWrite => Effect != CallEffect.Reads;

    public bool AccessesKeys => Memory is MemoryClass.KeyData or MemoryClass.KeyResults;

    public bool MayOverdraw => Memory is MemoryClass.Listing or MemoryClass.KeyResults;

    public bool WaitsForLock => Memory == MemoryClass.LockWait;

    /// <summary>A gRPC method's name in metrics and spans, such as <c>put</c> or <c>lock.acquire</c>.</summary>
    public string Operation => Wire!.ServiceName.Split('.')[^1] is not nameof(Kv) and var service
        ? $"{OperationTelemetry.NameOf(service)}.{OperationTelemetry.NameOf(Name)}" : OperationTelemetry.NameOf(Name);

    public static ApiMethod Route(ApiKind api, string name, CallEffect effect, TimeLimit limit, MemoryClass memory) =>
        new(name, effect, AccessRule.ByNestedCalls, limit, memory, ServedBy.Receiver) { Api = api };

    /// <summary>Returns the effect of one call. An id in its request makes a write safe to repeat.</summary>
    public CallEffect EffectOf(object? request) => request is null ? Effect : EffectOfId?.Invoke(request) ?? Effect;

    /// <summary>Creates the access request for a call. Its keys are added later.</summary>
    public AccessRequest AccessRequestOf(Caller caller) => new(FullName, Access.Scope)
    {
        OnMetaGroupLoss = Access.OnMetaGroupLoss, AllowsEtcdRoot = Access.AllowsEtcdRoot,
        IsNeededByBackups = Access.IsNeededByBackups,
        // This is true for a native call that an etcd handler makes. If another node has relayed the etcd call, that
        // node did not run the handler, and so has neither audited nor rate-limited this native call.
        IsRelayedUnchecked = caller.UsesEtcdApi && Api != ApiKind.Etcd,
    };
}

/// <summary>Whether a call changes anything, which decides whether it is repeated if its response is lost.</summary>
internal enum CallEffect
{
    Reads,

    Writes,

    /// <summary>The call changes something, but a repetition does no harm.</summary>
    Idempotent,

    /// <summary>Like <see cref="Idempotent"/>, but an error must say whether the call may have taken effect.</summary>
    IdempotentChange,

    /// <summary>The call writes, but its write id makes a repetition return the first result.</summary>
    RepeatableWrite,
}

/// <summary>The time after which a unary call is cancelled if its caller has set no deadline.</summary>
internal enum TimeLimit
{
    /// <summary>11 seconds, in addition to the requested wait for a lock.</summary>
    Short,

    /// <summary>One minute.</summary>
    Long,

    /// <summary>For a stream, or for a handler that makes any number of nested calls with their own limits.</summary>
    Unlimited,
}

/// <summary>The share of memory in which a call runs, and how its response is counted.</summary>
internal enum MemoryClass
{
    /// <summary>Leases, locks and administration, which are served even when the node has no memory left.</summary>
    Control,

    /// <summary>Like <see cref="Control"/>, but the response may exceed the memory budget.</summary>
    Listing,

    /// <summary>A call on keys. Its response is small, or its handler reserves memory for it in advance.</summary>
    KeyData,

    /// <summary>A call on keys whose response may exceed the budget, because its size is known too late.</summary>
    KeyResults,

    /// <summary>
    /// A batch of the HTTP API. It uses the memory for calls on keys, but only its items are throttled and limited.
    /// </summary>
    Batch,

    /// <summary>A unary call that may wait until another client releases a lock. It is treated like a stream.</summary>
    LockWait,
}

/// <summary>The node that runs a call's handler.</summary>
internal enum ServedBy
{
    /// <summary>The node that receives the call. Its proposals and nested calls find their own way.</summary>
    Receiver,

    /// <summary>The handler finds the group in the request, and has the router forward the call if necessary.</summary>
    Routed,

    /// <summary>The node that the call's header names, and otherwise the receiver.</summary>
    NamedNode,

    MetaLeader,

    /// <summary>The leader of the meta group, which first confirms its cluster map.</summary>
    MembershipLeader,

    /// <summary>A node with a current replica of the group that stores the lock.</summary>
    LockHome,

    /// <summary>A node with a replica of the caller's etcd keyspace.</summary>
    EtcdReplica,
}

/// <summary>Whether the background rate limit applies to a call.</summary>
internal enum BulkLoad { Never, IfMarked, Always }
