using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Batches;
using KvStore.Server.Overload;
using KvStore.Server.Requests;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;

namespace KvStore.Server.Session;

/// <summary>
/// Passes the batches of one session through the <see cref="AdmissionController"/>. A batch is admitted or refused as a
/// whole. While it waits, the session reads no further, so batches keep their order and flow control slows the client
/// down. Not thread-safe.
/// </summary>
/// <remarks>
/// A turn also admits the batches that have arrived during the wait. Otherwise each small batch would wait for its own
/// turn, and a modest client that sends more often than room appears would fall ever further behind.
/// </remarks>
internal sealed class BatchAdmission(AdmissionController controller, RequestContext session, ITimeSource time)
{
    /// <summary>The operations of a batch share so much work that this many cost as much as one unary call.</summary>
    private const int OperationsPerCall = 16, TransactionsPerCall = 4;

    /// <summary>A turn admits about as much as a batch of the HTTP API.</summary>
    private const int UnitsPerTurn = 64;

    private const uint OperationTag = Batch.OperationsFieldNumber << 3 | WireReader.LengthDelimited;
    private const uint TransactionTag = Operation.TransactionFieldNumber << 3 | WireReader.LengthDelimited;

    private MonotonicTime _arrival;
    private int _unitsLeftInTurn;

    /// <summary>The units that have continued the last turn, for which the next turn comes later.</summary>
    private int _debt;

    /// <summary>The decision on the next batch, if that batch has had to wait.</summary>
    private Task<AdmissionDecision>? _pending;

    public bool IsWaiting => _pending is { IsCompleted: false };

    /// <summary>Returns the read of the next request, and ends the turn unless that request has arrived.</summary>
    public Task<bool> EndTurnIfIdle(Task<bool> nextRequest)
    {
        if (!nextRequest.IsCompleted) _unitsLeftInTurn = 0;
        return nextRequest;
    }

    public void BeginRequest() => _arrival = time.Now;

    /// <summary>The time limit of a batch includes the waits of the earlier batches of its request.</summary>
    public MonotonicTime DeadlineOf(in BatchHeader header) => _arrival + CallTimeLimit.Of(header.TimeoutMilliseconds);

    /// <summary>Returns null if the caller must await <see cref="WaitAsync"/>, and then pass the batch again.</summary>
    public AdmissionDecision? TryDecide(ReadOnlySpan<byte> batch, in BatchHeader header)
    {
        if (_pending is null)
        {
            var perCall = header.HasTransactions ? TransactionsPerCall : OperationsPerCall;
            var cost = CallCost.Of(1 + (header.Count / perCall), batch.Length);
            if ((controller.TryEnter(cost) ?? TryContinueTurn(cost)) is { } permit) return new(permit, Refusal: null);
            if (header.HasTransactions && HasCommitUnderWay(batch))
                return new(controller.EnterUrgently(cost), Refusal: null);

            _unitsLeftInTurn = UnitsPerTurn - cost.Units;
            _pending = controller.WaitAsync(WaitingCall.Of(session, cost, time.Now, DeadlineOf(header), _debt));
            _debt = 0;
        }
        if (!_pending.IsCompleted) return null;

        var decision = _pending.Result;
        _pending = null;
        if (decision.Permit is null) _unitsLeftInTurn = 0;
        return decision;
    }

    public Task WaitAsync() => _pending ?? Task.CompletedTask;

    private Permit? TryContinueTurn(CallCost cost)
    {
        if (cost.Units > _unitsLeftInTurn || controller.TryContinueTurn(cost) is not { } permit) return null;

        _unitsLeftInTurn -= cost.Units;
        _debt += cost.Units;
        return permit;
    }

    /// <summary>Whether the batch commits a transaction whose reservation or turn blocks other transactions.</summary>
    private static bool HasCommitUnderWay(ReadOnlySpan<byte> batch)
    {
        foreach (var operation in new RepeatedFieldEnumerator(batch, OperationTag))
        {
            foreach (var transaction in new RepeatedFieldEnumerator(operation, TransactionTag))
            {
                var reader = new WireReader(transaction);
                while (reader.TryReadTag(out var tag))
                {
                    if (tag >> 3 is TransactionRequest.ReservationFieldNumber or TransactionRequest.TurnFieldNumber)
                        return true;
                    reader.Skip(tag);
                }
            }
        }
        return false;
    }
}
