using Google.Protobuf;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Transactions;

/// <summary>
/// A condition of a transaction, on one key or on an interval. A comparison on an interval must hold for every existing
/// key in it, so it also holds if the interval is empty. For a missing key, the version, revisions and lease are 0, and
/// every comparison of the value is false.
/// </summary>
public sealed class KvCompare
{
    internal KvCompare(V1.Compare message) => Condition = message;

    internal V1.Compare Condition { get; }

    /// <summary>
    /// Compares a key's value in unsigned byte order, in which "9" is greater than "10". To compare numbers, use
    /// <see cref="IntegerValue(KvBytes)"/>.
    /// </summary>
    public static KvComparand<KvBytes> Value(KvBytes key) => OnValue(() => On(key));

    /// <summary>Compares the values of all keys in an interval.</summary>
    public static KvComparand<KvBytes> Value(KvRange range) => OnValue(() => On(range));

    /// <summary>
    /// Compares a key's value as a signed 64-bit decimal integer. A missing key counts as 0. If the value is not such
    /// an integer, every comparison is false.
    /// </summary>
    public static KvComparand<long> IntegerValue(KvBytes key) =>
        On<long>(() => On(key), static (c, n) => c.Integer = n);

    /// <summary>Compares the values of all keys in an interval as integers.</summary>
    public static KvComparand<long> IntegerValue(KvRange range) =>
        On<long>(() => On(range), static (c, n) => c.Integer = n);

    /// <summary>Compares the number of writes since the key was created, which is 0 for a missing key.</summary>
    public static KvComparand<ulong> Version(KvBytes key) => OnNumber(() => On(key), static (c, n) => c.Version = n);

    /// <summary>Compares the versions of all keys in an interval.</summary>
    public static KvComparand<ulong> Version(KvRange range) =>
        OnNumber(() => On(range), static (c, n) => c.Version = n);

    /// <summary>Compares the revision at which the key was created, which is 0 for a missing key.</summary>
    public static KvComparand<ulong> CreateRevision(KvBytes key) =>
        OnNumber(() => On(key), static (c, n) => c.CreateRevision = n);

    /// <summary>Compares the create revisions of all keys in an interval.</summary>
    public static KvComparand<ulong> CreateRevision(KvRange range) =>
        OnNumber(() => On(range), static (c, n) => c.CreateRevision = n);

    /// <summary>Compares the revision of the key's last write, which is 0 for a missing key.</summary>
    public static KvComparand<ulong> ModRevision(KvBytes key) =>
        OnNumber(() => On(key), static (c, n) => c.ModRevision = n);

    /// <summary>
    /// Compares the revisions of the last writes of all keys in an interval. <c>AtMost(n)</c> requires that no existing
    /// key was written after revision n. It does not detect deleted keys, but
    /// <see cref="UnchangedSince(KvRange, ulong)"/> does.
    /// </summary>
    public static KvComparand<ulong> ModRevision(KvRange range) =>
        OnNumber(() => On(range), static (c, n) => c.ModRevision = n);

    /// <summary>Compares the lease that the key is attached to.</summary>
    public static KvComparand<KvLeaseId> Lease(KvBytes key) => OnLease(() => On(key));

    /// <summary>Compares the leases of all keys in an interval.</summary>
    public static KvComparand<KvLeaseId> Lease(KvRange range) => OnLease(() => On(range));

    /// <summary>Requires the key to exist.</summary>
    public static KvCompare Exists(KvBytes key) => new(Existing(On(key), true));

    /// <summary>Requires the interval to contain at least one key.</summary>
    public static KvCompare Exists(KvRange range) => new(Existing(On(range), true));

    /// <summary>Requires the key not to exist.</summary>
    public static KvCompare Missing(KvBytes key) => new(Existing(On(key), false));

    /// <summary>Requires the interval to contain no key.</summary>
    public static KvCompare Missing(KvRange range) => new(Existing(On(range), false));

    /// <summary>
    /// Requires that the key has been neither put nor deleted after a revision of its range. The condition does not
    /// hold if that revision has been compacted.
    /// </summary>
    public static KvCompare UnchangedSince(KvBytes key, ulong revision) => new(Unchanged(On(key), revision));

    /// <summary>
    /// Requires that no key in the interval has been put or deleted after a revision. The interval must lie within the
    /// range to which the revision belongs. The condition does not hold if the revision has been compacted.
    /// </summary>
    public static KvCompare UnchangedSince(KvRange range, ulong revision) => new(Unchanged(On(range), revision));

    private static V1.Compare Unchanged(V1.Compare compare, ulong revision)
    {
        compare.UnchangedSince = revision;
        return compare;
    }

    private static V1.Compare On(KvBytes key) => new() { Key = UnsafeByteOperations.UnsafeWrap(key.Memory) };

    private static V1.Compare On(KvRange range) =>
        new()
        {
            Key = UnsafeByteOperations.UnsafeWrap(range.Start.Memory),
            End = UnsafeByteOperations.UnsafeWrap(range.End.Memory),
        };

    private static V1.Compare Existing(V1.Compare compare, bool exists)
    {
        compare.Exists = exists;
        return compare;
    }

    private static KvComparand<KvBytes> OnValue(Func<V1.Compare> begin) =>
        On<KvBytes>(begin, static (c, value) => c.Value = UnsafeByteOperations.UnsafeWrap(value.Memory));

    private static KvComparand<ulong> OnNumber(Func<V1.Compare> begin, Action<V1.Compare, ulong> set) => On(begin, set);

    private static KvComparand<KvLeaseId> OnLease(Func<V1.Compare> begin) =>
        On<KvLeaseId>(begin, static (c, lease) => c.Lease = lease.Value);

    private static KvComparand<T> On<T>(Func<V1.Compare> begin, Action<V1.Compare, T> set) => new((relation, target) =>
    {
        var compare = begin();
        compare.Relation = (V1.CompareRelation)relation;
        set(compare, target);
        return new KvCompare(compare);
    });
}
