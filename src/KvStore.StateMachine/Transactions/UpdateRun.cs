using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.StateMachine.Transactions;

/// <summary>Executes the atomic updates of one transaction in one range, by turning them into ordinary puts.</summary>
/// <param name="counters">The value of <see cref="TransactionPath.Counters"/>.</param>
/// <param name="stage">Stages an ordinary put.</param>
internal sealed class UpdateRun(HostedRange range, TransactionReads reads, EntryContext entry,
    UpdateEvaluator evaluator, ByteString counters, Action<TransactionPut> stage)
{
    private readonly Dictionary<ByteString, long> _counters =
        CounterValues.Parser.ParseFrom(counters).Counters.ToDictionary(each => each.Key, each => each.Value);

    private readonly HashSet<ByteString> _numberedKeys = [];

    /// <returns>Null for a numbered put whose counter lies in another range, because that range returns the
    /// result.</returns>
    /// <exception cref="TransactionRefusedException">The update was refused.</exception>
    public UpdateResult? Execute(TransactionPut put)
    {
        var processed = evaluator.ProcessedBytes;
        try
        {
            return put.Update.NumberedPut is null ? Update(put) : PutNumbered(put);
        }
        catch (UpdateRefusedException e)
            when (e.Failure == UpdateFailure.UpdatesTooLarge && evaluator.BytesMax < UpdateLimits.ProcessedBytesMax)
        {
            // Postpone the entry's later updates too, because each would read its value before it is refused.
            entry.UpdateBytes += UpdateLimits.ProcessedBytesMax;
            throw new TransactionRefusedException(CommandStatus.ResourceExhausted, new(RefusalCode.EntryUpdatesFull));
        }
        catch (UpdateRefusedException e)
        {
            throw new TransactionRefusedException(
                e.IsInvalidArgument ? CommandStatus.InvalidArgument : CommandStatus.FailedPrecondition,
                entry.Explain(new(RefusalCode.UpdateRefused, put.Key.Span, (int)e.Failure, e.Detail), e.Flaw));
        }
        finally
        {
            entry.UpdateBytes += evaluator.ProcessedBytes - processed;
        }
    }

    /// <summary>
    /// Refuses a second write of a key that a numbered put has created. <see cref="DuplicateWrites"/> cannot find such
    /// a write, because the key depends on stored data.
    /// </summary>
    public void RequireNotNumbered(ReadOnlyMemory<byte> key)
    {
        if (_numberedKeys.Count > 0 && _numberedKeys.Contains(UnsafeByteOperations.UnsafeWrap(key)))
            throw TransactionRefusedException.Invalid(new(RefusalCode.DuplicateKey, key.Span));
    }

    /// <summary>Returns the put that stores a value with the lease or TTL that an update requests.</summary>
    private static TransactionPut PutOf(TransactionPut request, ByteString key, ReadOnlyMemory<byte> value, bool exists)
    {
        var put = new TransactionPut { Key = key, Value = UnsafeByteOperations.UnsafeWrap(value) };
        if (SetsLifetime(request))
            (put.Lease, put.TtlMs, put.KeepTtl) = (request.Lease, request.TtlMs, request.KeepTtl);
        else if (exists) (put.KeepLease, put.KeepTtl) = (true, true);
        else put.TtlMs = request.Update.InitialTtlMs;
        return put;
    }

    private static bool SetsLifetime(TransactionPut put) => put.Lease != LeaseAttachments.None || put.TtlMs != 0;

    private static UpdateResult ResultOf(AtomicUpdate update, ByteString key, UpdatedValue updated) => new()
    {
        Key = key, Value = update.OmitValue ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(updated.Value),
        Number = updated.Number, Changed = updated.Changed, ValueOmitted = update.OmitValue,
    };

    private UpdateResult Update(TransactionPut put)
    {
        var exists = reads.TryRead(put.Key.Memory, out var stored);
        var updated = evaluator.Apply(put.Update, exists, stored.Value);
        if (updated.Changed || SetsLifetime(put)) stage(PutOf(put, put.Key, updated.Value, exists));
        return ResultOf(put.Update, put.Key, updated);
    }

    private UpdateResult? PutNumbered(TransactionPut put)
    {
        if (!range.Descriptor.Contains(put.Key.Span))
        {
            // The counter lies in another range, so use the value that its range reported. The value is missing in two
            // cases, and nothing is written then. If the counter's group has not been prepared yet, this execution is
            // repeated later. If the counter is not an integer, its range refuses the transaction.
            if (_counters.TryGetValue(put.Key, out var current))
                StageEntries(put, evaluator.Apply(put.Update, exists: true, DecimalInteger.Format(current)).Number);
            return null;
        }
        // Read the counter's stored value and ignore this transaction's own writes to it, because the other ranges
        // compute their key numbers from the stored value too.
        var exists = range.Store.TryReadNewest(put.Key.Span, out var stored);
        var counter = evaluator.Apply(put.Update, exists, stored.Value);
        stage(new TransactionPut
        {
            Key = put.Key, Value = UnsafeByteOperations.UnsafeWrap(counter.Value),
            KeepLease = reads.TryGet(put.Key.Memory, out _), KeepTtl = true,
        });
        StageEntries(put, counter.Number);
        var lastKey = NumberedKeys.KeyOf(put.Update.NumberedPut.Prefix.Span, counter.Number);
        return ResultOf(put.Update, UnsafeByteOperations.UnsafeWrap(lastKey), counter);
    }

    /// <summary>Stages those entries of a numbered put that lie in this range.</summary>
    private void StageEntries(TransactionPut put, long last)
    {
        var numbered = put.Update.NumberedPut;
        var keys = new KeyBounds(NumberedKeys.KeyOf(numbered.Prefix.Span, last - numbered.Values.Count + 1),
            (byte[])[.. NumberedKeys.KeyOf(numbered.Prefix.Span, last), 0]);
        if (!keys.Overlaps(range.Descriptor.Keys)) return;
        foreach (var (number, key, value) in evaluator.NumberedEntries(put.Update, last))
        {
            if (!range.Descriptor.Contains(key)) continue;
            if (reads.TryGet(key, out _) || range.Store.TryGetNewest(key, out _))
                throw new UpdateRefusedException(UpdateFailure.AlreadyExists, number);
            var created = PutOf(put, UnsafeByteOperations.UnsafeWrap(key), value, exists: false);
            stage(created);
            _numberedKeys.Add(created.Key);
        }
    }
}
