using KvStore.Jepsen.Workloads.AcrossRanges;
using KvStore.Jepsen.Workloads.Indexes;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// The workloads of <c>kvctl check</c>. They are defined outside <see cref="WorkloadList"/>, so that the release
/// archive does not contain the other workloads and their libraries.
/// </summary>
internal static class BasicWorkloads
{
    public static WorkloadKind Cas { get; } = new("cas", "compare-and-swaps, puts and gets on a few keys",
        () => new CasWorkload(), HistoryCheckResult.ByChecker);

    public static WorkloadKind CrossAppend { get; } = new("cross-append",
        "appends to lists across ranges, mixed with snapshots and plain gets and puts",
        () => new CrossAppendWorkload(), HistoryCheckResult.ByListAppend);

    public static WorkloadKind Lease { get; } = new("lease",
        "leases with keys in all groups, which must not expire early or leave keys behind",
        () => new LeaseWorkload(), LeaseHistory.Judge)
    {
        CallsWaitForOthers = true,
    };

    public static WorkloadKind Lock { get; } = new("lock",
        "critical sections with fenced writes, half of them paused beyond the lease",
        () => new LockWorkload(Fencing.On), LockHistory.Judge)
    {
        CallsWaitForOthers = true,
    };

    public static WorkloadKind Seats { get; } = new("seats",
        "pairs of transactions that find a seat free through an index query, of which only one may book it",
        () => new SeatWorkload(), SeatHistory.Judge);

    public static IReadOnlyList<WorkloadKind> All { get; } = [Cas, CrossAppend, Lease, Lock, Seats];

    /// <summary>One write of each workload, without which that workload has tested nothing.</summary>
    public static IReadOnlyList<string> Writes { get; } =
        ["cas", TransactionOperations.Op, LeaseHistory.Put, LockHistory.Write, SeatHistory.Book];
}
