using Google.Protobuf;
using KvStore.Shared.Updates;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using KeyValue = KvStore.Storage.Engine.KeyValue;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Executes the operations of one transaction without writing records. It builds the response and stages the writes.
/// </summary>
internal sealed class TransactionRun(HostedRange range, TransactionReads reads, StagedWrites staged,
    LeaseAttachments leases, EntryContext entry, RunMode mode = RunMode.Direct, long attachedBytes = 0)
{
    /// <summary>The maximum protobuf overhead of one returned key and its value.</summary>
    private const int BytesPerKeyMax = 64;
    private readonly Revision _revision = mode == RunMode.DryRun ? default : range.Revision.Next;
    private long _responseBytes;
    private ByteString _counters = ByteString.Empty;
    private UpdateRun? _updates;

    /// <summary>The evaluator that this run shares with the runs of other ranges, or null to use its own.</summary>
    public UpdateEvaluator? Evaluator { get; init; }

    public int ResponseBytesMax { get; init; } = TransactionLimits.ResponseBytesMax;

    /// <summary>
    /// The bytes that the transaction's puts so far need in the lease table, including its puts in the group's earlier
    /// ranges.
    /// </summary>
    public long AttachedBytes { get; private set; } = attachedBytes;

    /// <summary>How many operations have begun, counting nested ones and placeholders.</summary>
    public uint Position { get; private set; }

    /// <exception cref="TransactionRefusedException">The transaction cannot be executed in the current
    /// state.</exception>
    public TransactionResponse Execute(Transaction transaction, TransactionPath path)
    {
        _counters = path.Counters;
        return ExecuteBranch(transaction, path);
    }

    private TransactionResponse ExecuteBranch(Transaction transaction, TransactionPath path)
    {
        var response = new TransactionResponse { Succeeded = path.Succeeded, NonInteger = path.NonInteger };
        var branch = TransactionPath.Branch(transaction, path.Succeeded);
        var nested = 0;
        for (var i = 0; i < branch.Count; i++)
        {
            Position++;
            try
            {
                response.Results.Add(branch[i].OperationCase switch
                {
                    TransactionOperation.OperationOneofCase.None => new TransactionResult(),
                    TransactionOperation.OperationOneofCase.Get when mode == RunMode.Finish => new TransactionResult(),
                    TransactionOperation.OperationOneofCase.Get => new TransactionResult { Get = Get(branch[i].Get) },
                    TransactionOperation.OperationOneofCase.Put when branch[i].Put.Update is not null =>
                        Update(branch[i].Put),
                    TransactionOperation.OperationOneofCase.Put => new TransactionResult { Put = Put(branch[i].Put) },
                    TransactionOperation.OperationOneofCase.Delete =>
                        new TransactionResult { Delete = Delete(branch[i].Delete) },
                    _ => new() { Transaction = ExecuteBranch(branch[i].Transaction, path.Nested[nested++]) },
                });
            }
            catch (TransactionRefusedException e)
            {
                throw e.At(path.Succeeded ? RefusalCode.InSuccess : RefusalCode.InFailure, i);
            }
        }
        return response;
    }

    private TransactionGetResult Get(TransactionGet get)
    {
        if (FilteredGet.Is(get)) return GetSelected(get);
        var result = new TransactionGetResult();
        if (!get.HasEnd)
        {
            if (!reads.TryRead(get.Key.Memory, out var value)) return result;
            result.Count = 1;
            if (!get.CountOnly) result.Kvs.Add(ToProto(value, get.KeysOnly));
            return result;
        }
        var content = get.KeysOnly || get.CountOnly ? ScanContent.KeysOnly : ScanContent.KeysAndValues;
        foreach (var value in reads.Scan(get.Key.Memory, get.End.Memory,
            get.Descending ? ScanOrder.Descending : ScanOrder.Ascending, content))
        {
            if (!get.CountOnly && get.Limit != 0 && result.Count == get.Limit)
            {
                result.More = true;
                break;
            }
            result.Count++;
            if (!get.CountOnly) result.Kvs.Add(ToProto(value, get.KeysOnly));
        }
        return result;
    }

    private TransactionGetResult GetSelected(TransactionGet get) =>
        new FilteredGet(get, range, reads, ResponseBytesMax).Run(value => ToProto(value, get.KeysOnly));

    private TransactionResult Update(TransactionPut put)
    {
        _updates ??= new UpdateRun(range, reads, entry,
            Evaluator ?? (mode == RunMode.Finish ? new() : entry.CreateEvaluator()), _counters, StageUpdated);
        var previous = put.ReturnPrevious && range.Descriptor.Contains(put.Key.Span)
            && reads.TryRead(put.Key.Memory, out var stored) ? ToProto(stored, keysOnly: false) : null;
        if (_updates.Execute(put) is not { } result) return new TransactionResult();
        CountResponse(result.Key.Length + result.Value.Length);
        return new TransactionResult { Put = new TransactionPutResult { Previous = previous, Update = result } };
    }

    /// <summary>
    /// Buffers a value that an atomic update has computed, after checking its size. The check is skipped when a
    /// prepared transaction commits, because the commit must not fail even if the size limit has been lowered since the
    /// transaction was prepared.
    /// </summary>
    private void StageUpdated(TransactionPut put)
    {
        if (mode != RunMode.Finish && entry.ValueBytesMax is > 0 and var limit && put.Value.Length > limit)
            throw TransactionRefusedException.Invalid(new(RefusalCode.ValueTooLong, put.Value.Length, (int)limit));
        Put(put);
    }

    private TransactionPutResult Put(TransactionPut put)
    {
        _updates?.RequireNotNumbered(put.Key.Memory);
        CheckLease(put);
        var exists = reads.TryGet(put.Key.Memory, out var before);
        if (!exists && (put.KeepValue || put.KeepLease))
            throw new TransactionRefusedException(CommandStatus.FailedPrecondition,
                new(put.KeepValue ? RefusalCode.NoValueToKeep : RefusalCode.NoLeaseToKeep, put.Key.Span));
        KeyValue previous = default;
        if (exists && (put.KeepValue || put.ReturnPrevious || put.HasIncrement))
            reads.TryRead(put.Key.Memory, out previous);
        var value = put.KeepValue ? previous.Value : put.Value.Memory;
        if (put.HasIncrement) value = Sum(put, exists ? previous.Value.Span : "0"u8);
        var keepsLease = put.KeepLease || (exists && put is { HasIncrement: true, KeepTtl: true, TtlMs: 0 }
            && ClusterFeature.LeasedCounters.IsEnabledAt(entry.ClusterVersion));
        var lease = keepsLease ? before.Lease : put.Lease;
        // A prepared put pins the lease that it keeps, so a series of them could keep that lease from ending.
        if (keepsLease && mode != RunMode.Finish) RefuseIfClosing(lease);
        var deadline = new TtlRequest(put.TtlMs, put.KeepTtl).Deadline(before.Deadline, entry.KeyTime);
        var version = put.Version != 0 ? put.Version : before.NextVersion(entry.VersionOverflow);
        staged.Add(
            new StagedWrite(put.Key.Memory,
                new StagedPut(
                    new KeyValue(put.Key.Memory, value, exists ? before.Create : _revision, _revision,
                        version, lease, Deleted: false) { Deadline = deadline },
                    put.Version)));
        return new TransactionPutResult
        {
            Previous = exists && put.ReturnPrevious ? ToProto(previous, keysOnly: false) : null,
        };
    }

    private byte[] Sum(TransactionPut put, ReadOnlySpan<byte> stored)
    {
        var isNumber = DecimalInteger.TryParse(stored, out var before);
        if (isNumber && DecimalInteger.TryAdd(before, put.Increment, out var sum)) return DecimalInteger.Format(sum);
        throw new TransactionRefusedException(CommandStatus.FailedPrecondition, isNumber
            ? new(RefusalCode.IncrementOverflow, put.Key.Span)
            : entry.Explain(new(RefusalCode.IncrementOfText, put.Key.Span), ValueFlaws.OfInteger(stored)));
    }

    private void CheckLease(TransactionPut put)
    {
        if (put.Lease == LeaseAttachments.None || mode == RunMode.Finish) return;
        RefuseIfClosing(put.Lease);
        var status = leases.Check(range, put.Key.Span, put.Lease, AttachedBytes);
        if (status == CommandStatus.LeaseNotFound)
            throw new TransactionRefusedException(status, new(RefusalCode.LeaseNotFound, put.Lease));
        if (status != CommandStatus.Ok)
            throw new TransactionRefusedException(status, new(RefusalCode.LeaseTableFull));
        AttachedBytes += LeaseAttachments.BytesOf(put.Key.Span);
    }

    private void RefuseIfClosing(ulong lease)
    {
        if (leases.RefusalIfClosing(lease) is { } closing)
            throw new TransactionRefusedException(CommandStatus.ResourceExhausted, closing);
    }

    private TransactionDeleteResult Delete(TransactionDelete delete)
    {
        var result = new TransactionDeleteResult();
        var keys = new KeyBounds(delete.Key.Memory, delete.End.Memory);
        if (delete.HasEnd && !delete.ReturnPrevious && staged.CanAddInterval(keys))
        {
            var count = reads.CountStored(keys);
            if (count > 0) staged.AddInterval(keys, count);
            result.Deleted = (ulong)count;
            return result;
        }
        var content = delete.ReturnPrevious ? ScanContent.KeysAndValues : ScanContent.KeysOnly;
        var found = delete.HasEnd ? Scan(delete, content) : Find(delete);
        foreach (var value in found)
        {
            _updates?.RequireNotNumbered(value.Key);
            staged.AddDelete(value.Key.Span, (DeletionCause)delete.Cause);
            result.Deleted++;
            if (delete.ReturnPrevious) result.Previous.Add(ToProto(value, keysOnly: false));
        }
        return result;
    }

    /// <summary>
    /// Scans the keys to delete. If writes are already staged, the keys are copied to a list first, because the staged
    /// writes must not change while they are enumerated.
    /// </summary>
    private IEnumerable<KeyValue> Scan(TransactionDelete delete, ScanContent content)
    {
        var found = reads.Scan(delete.Key.Memory, delete.End.Memory, ScanOrder.Ascending, content);
        return staged.InOrder.Count == 0 ? found : found.ToList();
    }

    private List<KeyValue> Find(TransactionDelete delete)
    {
        if (delete.ReturnPrevious) return reads.TryRead(delete.Key.Memory, out var value) ? [value] : [];
        return reads.TryGet(delete.Key.Memory, out _)
            ? [new KeyValue(delete.Key.Memory, default, default, default, 0, 0, Deleted: false)] : [];
    }

    private void CountResponse(int keyAndValueBytes)
    {
        _responseBytes += keyAndValueBytes + BytesPerKeyMax;
        // The size is overestimated, so allow twice the limit here. The exact size is checked at the end.
        if (_responseBytes > 2L * ResponseBytesMax) throw TransactionExecutor.TooLarge(ResponseBytesMax);
    }

    private Protos.Commands.KeyValue ToProto(in KeyValue value, bool keysOnly)
    {
        CountResponse(value.Key.Length + (keysOnly ? 0 : value.Value.Length));
        return new Protos.Commands.KeyValue
        {
            Key = UnsafeByteOperations.UnsafeWrap(value.Key),
            Value = keysOnly ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(value.Value),
            CreateRevision = value.Create.Value, ModRevision = value.Modified.Value, Version = value.Version,
            Lease = value.Lease, TtlMs = KeyTtl.RemainingMilliseconds(value.Deadline, entry.KeyTime),
        };
    }
}
