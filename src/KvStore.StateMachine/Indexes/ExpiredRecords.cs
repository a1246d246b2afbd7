using Google.Protobuf;
using KvStore.Shared.Versions;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Finds the indexed records whose TTL has elapsed or whose lease has ended. Apply cannot delete them by itself,
/// because their entries may lie in other groups. The group's leader deletes them with ordinary transactions instead.
/// </summary>
internal sealed class ExpiredRecords(RangeTable ranges, LeaseTable leases, ExpirySchedule expiries,
    PreparedTransactionTable parts, EntryContext entry)
{
    /// <summary>A record that has been locked for longer is left out, so that it does not hold up the others.</summary>
    private const ulong LockedMicrosecondsMax = 200_000;

    /// <summary>False if <see cref="FindIntervals"/> would certainly find none. Thread-safe.</summary>
    public bool MayExist => !entry.Indexes.IsEmpty && (expiries.HasIndexedKeysDue || leases.Agenda.HasEndedKeys);

    /// <summary>Returns the intervals that have records to delete. Only the apply worker may call this.</summary>
    /// <param name="now">The current group time.</param>
    public List<IndexedInterval> FindIntervals(ulong now) =>
        [.. ranges.All.SelectMany(IntervalsOf)
            .Where(interval => FindDeletion(interval, keysMax: 1, now, entry.ClusterVersion) is not null)];

    /// <summary>
    /// Returns the next transaction for an interval, or null if there is nothing to delete. Each deletion has its own
    /// condition, so a late or repeated transaction spares a record that has got a new TTL or lease. Only the apply
    /// worker may call this.
    /// </summary>
    /// <param name="interval">The interval.</param>
    /// <param name="keysMax">The maximum number of keys that the transaction deletes for each of the causes.</param>
    /// <param name="now">The current group time.</param>
    /// <param name="clusterVersion">The leader's cluster version. The last entry may precede an upgrade.</param>
    /// <param name="skipped">The keys to leave out.</param>
    public (RangeRoute Route, Transaction Deletion)? FindDeletion(IndexedInterval interval, int keysMax, ulong now,
        uint clusterVersion, IReadOnlySet<ByteString>? skipped = null)
    {
        if (ranges.All.FirstOrDefault(each => each.Descriptor.Id == interval.Range) is not { IsClosed: false } range)
            return null;
        var (keyspace, keys) = (range.Descriptor.Keyspace, interval.Keys.Within(range.Descriptor.Keys));
        if (!Array.Exists(entry.Indexes.Of(keyspace), schema => schema.Records.Contains(keys.Start.Span))) return null;
        var due = range.Expiries.IndexedKeysDue(keys).Where(IsReady).Take(keysMax)
            .Select(key => new Compare { Key = UnsafeByteOperations.UnsafeWrap(key), Expired = true });
        var ended = leases.Collecting.KeysIn(keyspace, keys)
            .Where(each => entry.Indexes.Covers(keyspace, each.Key.Span) && IsReady(each.Key)).Take(keysMax)
            .Select(each => new Compare { Key = UnsafeByteOperations.UnsafeWrap(each.Key), Lease = each.Lease.Value });
        var deletes = due.Select(condition => DeleteIf(condition, DeletionCause.Expired, clusterVersion))
            .Concat(ended.Select(condition => DeleteIf(condition, DeletionCause.LeaseEnded, clusterVersion)));
        var deletion = new Transaction { AcrossRanges = true, Success = { deletes } };
        return deletion.Success.Count > 0 ? (new RangeRoute(interval.Range, range.Descriptor.Epoch), deletion) : null;

        bool IsReady(ReadOnlyMemory<byte> key) => skipped?.Contains(UnsafeByteOperations.UnsafeWrap(key)) != true
            && !(parts.FindHolder(keyspace, key.Span)?.PreparedAt + LockedMicrosecondsMax < now);
    }

    /// <summary>Returns the key that one operation of a deletion concerns.</summary>
    public static ByteString KeyOf(TransactionOperation operation) => operation.Transaction.Compares[0].Key;

    /// <summary>Divides a range wherever the prefix of an index starts or ends.</summary>
    private IEnumerable<IndexedInterval> IntervalsOf(HostedRange range)
    {
        var bounds = new SortedSet<byte[]>(entry.Indexes.Of(range.Descriptor.Keyspace)
            .SelectMany(schema => new[] { schema.Records.Start.ToArray(), schema.Records.End.ToArray() }),
            ByteOrder.Instance);
        return bounds.Zip(bounds.Skip(1).Append([]), (start, end) => new KeyBounds(start, end))
            .Where(keys => keys.Overlaps(range.Descriptor.Keys))
            .Select(keys => new IndexedInterval(
                range.Descriptor.Id, ByteString.CopyFrom(keys.Start.Span), ByteString.CopyFrom(keys.End.Span)));
    }

    private static TransactionOperation DeleteIf(Compare condition, DeletionCause cause, uint clusterVersion)
    {
        var delete = new TransactionDelete { Key = condition.Key };
        if (ClusterFeature.DeletionCauses.IsEnabledAt(clusterVersion)) delete.Cause = (uint)cause;

        var success = new TransactionOperation { Delete = delete };
        return new TransactionOperation { Transaction = new() { Compares = { condition }, Success = { success } } };
    }
}
