using KvStore.Etcd.V3;
using static KvStore.Etcd.V3.Compare.Types;
using Native = KvStore.Protocol.V1;

namespace KvStore.Etcd.Translation;

/// <summary>Translates one of etcd's comparisons to native conditions, or evaluates it.</summary>
internal static class CompareTranslation
{
    public static void Add(Compare compare, ICollection<Native.Compare> conditions)
    {
        var interval = new EtcdInterval(compare.Key, compare.RangeEnd);
        if (interval.IsEmpty)
        {
            conditions.Add(Constant(On(interval), HoldsForMissingKey(compare)));
            return;
        }
        // If the interval contains no keys, a native condition is true, whereas etcd evaluates the comparison against a
        // missing key. When etcd's result would be false, add a condition that the interval contains a key.
        if (interval.HasEnd && !HoldsForMissingKey(compare))
        {
            var exists = On(interval);
            exists.Exists = true;
            conditions.Add(exists);
        }
        conditions.Add(Translate(compare, On(interval)));
    }

    /// <summary>Evaluates a comparison on the keys that its interval contains.</summary>
    public static bool Holds(Compare compare, IReadOnlyCollection<KeyValue> found) =>
        found.Count == 0 ? HoldsForMissingKey(compare) : found.All(entry => Accepts(compare, compare.Target switch
        {
            CompareTarget.Value => entry.Value.Span.SequenceCompareTo(compare.Value.Span),
            CompareTarget.Version => entry.Version.CompareTo(compare.Version),
            CompareTarget.Create => entry.CreateRevision.CompareTo(compare.CreateRevision),
            CompareTarget.Mod => entry.ModRevision.CompareTo(compare.ModRevision),
            CompareTarget.Lease => entry.Lease.CompareTo(compare.Lease),
            _ => 0,
        }));

    private static Native.Compare Translate(Compare compare, Native.Compare condition)
    {
        if (!Enum.IsDefined(compare.Result))
        {
            // In etcd, a comparison with an unknown operator is true, unless it compares the value of a missing key.
            if (compare.Target != CompareTarget.Value) return Constant(condition, holds: true);
            condition.Exists = true;
            return condition;
        }
        var number = NumberOf(compare);
        // The result is the same for every key if the target is unknown, or if the operand is negative, since stored
        // numbers are unsigned and therefore always greater. The exception is a test of a lease id for equality,
        // because etcd's lease ids can be negative.
        if (!Enum.IsDefined(compare.Target) || (number < 0 && !IsLeaseIdentity(compare)))
            return Constant(condition, HoldsForMissingKey(compare));
        condition.Relation = compare.Result switch
        {
            CompareResult.Equal => Native.CompareRelation.Equal,
            CompareResult.Greater => Native.CompareRelation.Greater,
            CompareResult.Less => Native.CompareRelation.Less,
            _ => Native.CompareRelation.NotEqual,
        };
        switch (compare.Target)
        {
            case CompareTarget.Version: condition.Version = (ulong)number; break;
            case CompareTarget.Create: condition.CreateRevision = (ulong)number; break;
            case CompareTarget.Mod: condition.ModRevision = (ulong)number; break;
            case CompareTarget.Lease: condition.Lease = (ulong)number; break;
            default: condition.Value = compare.Value; break;
        }
        return condition;
    }

    private static bool IsLeaseIdentity(Compare compare) =>
        compare is { Target: CompareTarget.Lease, Result: CompareResult.Equal or CompareResult.NotEqual };

    private static bool HoldsForMissingKey(Compare compare) =>
        compare.Target != CompareTarget.Value && Accepts(compare, 0L.CompareTo(NumberOf(compare)));

    /// <param name="order">The sign of the stored field minus the operand.</param>
    private static bool Accepts(Compare compare, int order) => compare.Result switch
    {
        CompareResult.Equal => order == 0,
        CompareResult.NotEqual => order != 0,
        CompareResult.Greater => order > 0,
        CompareResult.Less => order < 0,
        _ => true,
    };

    /// <summary>
    /// Returns the numeric operand. As in etcd, it is 0 if the field that is set does not match the comparison's
    /// target.
    /// </summary>
    private static long NumberOf(Compare compare) => compare.Target switch
    {
        CompareTarget.Version => compare.Version,
        CompareTarget.Create => compare.CreateRevision,
        CompareTarget.Mod => compare.ModRevision,
        CompareTarget.Lease => compare.Lease,
        _ => 0,
    };

    private static Native.Compare On(EtcdInterval interval)
    {
        var condition = new Native.Compare { Key = interval.Key };
        if (interval.HasEnd) condition.End = interval.End;
        return condition;
    }

    /// <summary>Returns a condition with a fixed result for every key. It still requires read permission.</summary>
    private static Native.Compare Constant(Native.Compare condition, bool holds)
    {
        condition.Relation = holds ? Native.CompareRelation.GreaterOrEqual : Native.CompareRelation.Less;
        condition.Version = 0;
        return condition;
    }
}
