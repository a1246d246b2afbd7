using KvStore.StateMachine.Leases;

namespace KvStore.Node.Backups;

/// <summary>
/// The starting values for the counters of a restored cluster. The source cluster kept running after its backup, so
/// these values leave room for all numbers that it may have issued since. In particular, a fencing token never repeats.
/// </summary>
/// <param name="Number">The starting value for revisions, fencing tokens and client session ids.</param>
/// <param name="LeaseNumber">The starting value for the counter in each group's lease ids.</param>
internal readonly record struct RestoredCounters(ulong Number, ulong LeaseNumber)
{
    /// <summary>The minimum margin above the highest known revision, in case the wall clock is wrong.</summary>
    private const ulong RevisionGap = 1UL << 32;

    /// <summary>
    /// The number of lease ids to skip, which covers 10,000 leases per second for 39 days. The counter in a lease id is
    /// large enough to skip this many ids about 250 times.
    /// </summary>
    private const ulong LeaseGap = 1UL << 35;

    private const ulong LeaseNumberMask = (1UL << LeaseId.NumberBits) - 1;

    /// <param name="revision">The highest revision that the source cluster is known to have issued.</param>
    /// <param name="leases">The newest known lease ids of the source cluster.</param>
    /// <param name="unixMicroseconds">The current time. It serves as a lower bound for the result, because no cluster's
    /// counters grow as fast as one per microsecond.</param>
    public static RestoredCounters After(ulong revision, IEnumerable<ulong> leases, ulong unixMicroseconds) => new(
        Math.Max(unixMicroseconds, Math.Min(revision, ulong.MaxValue - RevisionGap) + RevisionGap),
        leases.Select(lease => lease & LeaseNumberMask).DefaultIfEmpty().Max() + LeaseGap);
}
