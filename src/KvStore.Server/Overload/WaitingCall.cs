using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Overload;

/// <summary>A request that has found no room, and waits for the controller's decision.</summary>
internal sealed class WaitingCall()
    : TaskCompletionSource<AdmissionDecision>(TaskCreationOptions.RunContinuationsAsynchronously)
{
    public required CallCost Cost { get; init; }

    /// <summary>The units that its client has run in earlier turns without waiting.</summary>
    public int Debt { get; init; }

    /// <summary>The units that count against the share of its lane.</summary>
    public int Charge => Cost.Units + Debt;

    public required CallOrigin Origin { get; init; }

    /// <summary>The id of the client's connection, or an empty string if the transport has none.</summary>
    public required string Connection { get; init; }

    public required MonotonicTime Arrival { get; init; }

    public MonotonicTime? Deadline { get; init; }

    public CancellationToken Cancellation { get; init; }

    /// <param name="deadline">The deadline of a session's batch, which replaces that of the context.</param>
    public static WaitingCall Of(RequestContext context, CallCost cost, MonotonicTime now,
        MonotonicTime? deadline = null, int debt = 0) => new()
    {
        Cost = cost,
        Debt = debt,
        Origin = CallOrigins.Of(context),
        Connection = context.Request.ConnectionId ?? "",
        Arrival = now,
        Deadline = deadline ?? (now + CallTimeLimit.Left(context)),
        Cancellation = context.CancellationToken,
    };
}

/// <summary>Either the permit of an admitted request, or the error of one that has had no effect.</summary>
internal readonly record struct AdmissionDecision(Permit? Permit, NodeError? Refusal);
