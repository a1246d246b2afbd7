using KvStore.Client;

namespace KvStore.Backup.Clusters;

/// <summary>A lease's id holds a number in its lower bits that its group counts up.</summary>
internal static class LeaseNumbers
{
    private const int Bits = 43;

    /// <summary>
    /// Leases that the old cluster may have granted since the backup: 10,000 a second for 39 days. There is room for
    /// 256 such gaps.
    /// </summary>
    private const ulong Gap = 1UL << 35;

    public static ulong Of(KvLeaseId lease) => lease.Value & ((1UL << Bits) - 1);

    /// <summary>Where a cluster goes on that takes the place of one that had given out a number.</summary>
    public static ulong After(ulong number) => number + Gap;
}
