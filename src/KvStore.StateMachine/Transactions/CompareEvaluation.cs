using KvStore.Shared.Updates;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using KeyValue = KvStore.Storage.Engine.KeyValue;

namespace KvStore.StateMachine.Transactions;

/// <summary>Evaluates the conditions of a transaction against the newest state of a range.</summary>
internal sealed class CompareEvaluation(TransactionReads reads, EntryContext entry)
{
    private uint _index;

    /// <summary>Set if the last call of <see cref="AllHold"/> failed because a value is not an integer.</summary>
    public NonIntegerValue? NonInteger { get; private set; }

    public bool AllHold(IEnumerable<Compare> compares)
    {
        (NonInteger, _index) = (null, 0);
        foreach (var compare in compares)
        {
            if (!Holds(compare)) return false;
            _index++;
        }
        return true;
    }

    private bool Holds(Compare compare)
    {
        // A condition on an index is evaluated where its entries are, and is replaced if it is false.
        if (compare.HasIndexUnchanged) return true;
        if (compare.HasUnchangedSince)
            return compare.HasEnd
                ? reads.IsUnchanged(compare.Key.Memory, compare.End.Memory, new Revision(compare.UnchangedSince))
                : reads.IsUnchanged(compare.Key.Span, new Revision(compare.UnchangedSince));
        if (compare.HasEnd) return HoldsForAll(compare);
        if (IsOnValue(compare))
            return reads.TryRead(compare.Key.Memory, out var found)
                ? Holds(compare, found) : compare.HasInteger && IsIn(compare.Relation, 0L.CompareTo(compare.Integer));
        reads.TryGet(compare.Key.Memory, out var state);
        return Holds(compare, state);
    }

    private static bool IsOnValue(Compare compare) => compare.HasValue || compare.HasInteger;

    private static bool IsOnExistence(Compare compare) => compare.TargetCase == Compare.TargetOneofCase.Exists;

    private bool HoldsForAll(Compare compare)
    {
        var content = IsOnValue(compare) ? ScanContent.KeysAndValues : ScanContent.KeysOnly;
        foreach (var found in reads.Scan(compare.Key.Memory, compare.End.Memory, ScanOrder.Ascending, content))
        {
            if (IsOnExistence(compare)) return compare.Exists;
            if (!Holds(compare, found)) return false;
        }
        return !IsOnExistence(compare) || !compare.Exists;
    }

    private bool Holds(Compare compare, in KeyValue found) => compare.TargetCase switch
    {
        Compare.TargetOneofCase.Value => IsIn(compare.Relation, found.Value.Span.SequenceCompareTo(compare.Value.Span)),
        Compare.TargetOneofCase.Integer => DecimalInteger.TryParse(found.Value.Span, out var number)
            ? IsIn(compare.Relation, number.CompareTo(compare.Integer)) : FailOnNonInteger(found.Value.Span),
        _ => Holds(compare, new KeyState(found.Create, found.Modified, found.Version, found.Lease)),
    };

    private bool FailOnNonInteger(ReadOnlySpan<byte> value)
    {
        if (ClusterFeature.ValueFlaws.IsEnabledAt(entry.ClusterVersion))
            NonInteger = new() { Compare = _index, Flaw = (IntegerFlaw)ValueFlaws.OfInteger(value) };
        return false;
    }

    /// <summary>
    /// Evaluates a condition on a key's metadata. A key that does not exist has the default state, with version 0.
    /// </summary>
    private bool Holds(Compare compare, in KeyState state) => compare.TargetCase switch
    {
        Compare.TargetOneofCase.Version => IsIn(compare.Relation, state.Version.CompareTo(compare.Version)),
        Compare.TargetOneofCase.CreateRevision =>
            IsIn(compare.Relation, state.Create.Value.CompareTo(compare.CreateRevision)),
        Compare.TargetOneofCase.ModRevision =>
            IsIn(compare.Relation, state.Modified.Value.CompareTo(compare.ModRevision)),
        Compare.TargetOneofCase.Lease => IsIn(compare.Relation, state.Lease.CompareTo(compare.Lease)),
        Compare.TargetOneofCase.Expired => state.Deadline != 0 && state.Deadline <= entry.KeyTime,
        _ => Exists(state) == compare.Exists,
    };

    /// <summary>
    /// Whether the key exists. At cluster versions where a key's version wraps around on overflow, a key whose version
    /// has wrapped to 0 counts as missing, because earlier releases treat it that way and all replicas must agree.
    /// </summary>
    private bool Exists(in KeyState state) =>
        entry.VersionOverflow == VersionOverflow.Saturate ? state.Modified.Value != 0 : state.Version != 0;

    private static bool IsIn(CompareRelation relation, int order) => relation switch
    {
        CompareRelation.Equal => order == 0,
        CompareRelation.NotEqual => order != 0,
        CompareRelation.Less => order < 0,
        CompareRelation.Greater => order > 0,
        CompareRelation.LessOrEqual => order <= 0,
        _ => order >= 0,
    };
}
