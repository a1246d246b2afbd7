using Google.Protobuf;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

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

    /// <summary>False if <see cref="FindDeletions"/> would certainly find none. Thread-safe.</summary>
    public bool MayExist => !entry.Indexes.IsEmpty && (expiries.HasIndexedKeysDue || leases.Agenda.HasEndedKeys);

    /// <summary>
    /// Returns one transaction per range. Each deletion has its own condition, so a late or repeated transaction spares
    /// a record that has got a new TTL or lease. Only the apply worker may call this.
    /// </summary>
    /// <param name="keysMax">The maximum number of keys that each transaction deletes for each of the causes.</param>
    /// <param name="now">The current group time.</param>
    public List<(RangeDescriptor Range, Transaction Deletion)> FindDeletions(int keysMax, ulong now)
    {
        var found = new List<(RangeDescriptor, Transaction)>();
        foreach (var range in ranges.All)
        {
            var keyspace = range.Descriptor.Keyspace;
            if (range.IsClosed || entry.Indexes.Of(keyspace).Length == 0) continue;
            var due = range.Expiries.IndexedKeysDue.Where(IsReady).Take(keysMax)
                .Select(key => new Compare { Key = UnsafeByteOperations.UnsafeWrap(key), Expired = true });
            var ended = leases.KeysOfEndedLeases.Where(each => each.Key.Keyspace == keyspace && IsReady(each.Key.Key))
                .Take(keysMax).Select(each =>
                    new Compare { Key = UnsafeByteOperations.UnsafeWrap(each.Key.Key), Lease = each.Lease.Value });
            var deletion = new Transaction { AcrossRanges = true, Success = { due.Concat(ended).Select(DeleteIf) } };
            if (deletion.Success.Count > 0) found.Add((range.Descriptor, deletion));

            bool IsReady(ReadOnlyMemory<byte> key) =>
                range.Descriptor.Contains(key.Span) && entry.Indexes.Covers(keyspace, key.Span)
                && !(parts.FindHolder(keyspace, key.Span)?.PreparedAt + LockedMicrosecondsMax < now);
        }
        return found;
    }

    private static TransactionOperation DeleteIf(Compare condition) => new()
    {
        Transaction = new Transaction
        {
            Compares = { condition }, Success = { new TransactionOperation { Delete = new() { Key = condition.Key } } },
        },
    };
}
