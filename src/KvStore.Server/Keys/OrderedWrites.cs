using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Keys;

/// <summary>The batch of a call of Kv.WriteInOrder, and the response that its caller awaits.</summary>
/// <remarks>
/// The state machine applies a batch in order. Among commands of one kind, a refusal that can pass also hits all later
/// commands. A repeated batch therefore finds the results of its leading commands, and applies the rest in order.
/// </remarks>
internal sealed class OrderedWrites(WriteCompletions completions, RangeDescriptor range, Batch batch)
    : UnaryWrite(completions, range)
{
    private readonly TaskCompletionSource<WriteInOrderResponse> _response = new();
    private CommandResult[] _results = [];

    public Task<WriteInOrderResponse> Response => _response.Task;

    /// <summary>Returns the id of the first write, or null unless every write has an id.</summary>
    public static WriteId? FirstIdOf(WriteInOrderRequest request) =>
        request.Batch is { Operations: [var first, ..] } all && all.Operations.All(each => each.Sequence != 0)
            ? new() { SessionGroup = all.SessionGroup, SessionIndex = all.SessionIndex, Sequence = first.Sequence }
            : null;

    public override void Applied(ReadOnlySpan<CommandResult> results)
    {
        _results = results.ToArray();
        base.Applied(results);
    }

    public override void Complete()
    {
        var response = new WriteInOrderResponse();
        try
        {
            if ((Error ?? FindErrorOfCall()) is { } error)
            {
                error = SessionErrors.Explain(error, Commands.Session, Range!.Group);
                throw new NodeException(batch.Route is null ? error : CommandResponses.ForThisAttempt(error));
            }
            response.Results.Add(batch.Operations.Zip(_results, (operation, result) =>
                CommandResponses.ToOperationResult(operation.Id, (OperationKind)operation.OperationCase, result)));
        }
        catch (Exception e)
        {
            // Any exception must fail only this call, because the same work item completes other writes afterwards.
            _response.SetException(e);
            return;
        }

        _response.SetResult(response);
    }

    protected override ReadOnlySpan<CommandResult> Results() => _results;

    /// <summary>Returns the first error after which the caller repeats a write, or null if there is none.</summary>
    private NodeError? FindErrorOfCall()
    {
        for (var i = 0; i < _results.Length; i++)
        {
            if (CommandResponses.ErrorOf(_results[i]) is not { } error || !CanPass(error)) continue;
            return i == 0 ? error
                : new NodeError(NodeErrorCode.Unavailable, $"only the first {i} writes have run: {error.Message}")
                {
                    OutcomeUnknown = true, RetryAfter = error.RetryAfter,
                };
        }
        return null;
    }

    private static bool CanPass(NodeError error) =>
        error.Code is NodeErrorCode.Unavailable or NodeErrorCode.ResourceExhausted or NodeErrorCode.EpochNotMatch
            or NodeErrorCode.SessionExpired
        || error.Reason is NodeErrorReason.Standby or NodeErrorReason.StandbyLoading;
}
