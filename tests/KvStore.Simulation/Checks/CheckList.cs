namespace KvStore.Simulation.Checks;

/// <summary>All rules of Raft that are checked in every run. A new one is a file and a line here.</summary>
internal static class CheckList
{
    /// <param name="isCorrupt">Whether a replica's disk was damaged by a fault: it may have lost what it had
    /// acknowledged.</param>
    public static IReadOnlyList<ReplicaCheck> Make(Findings findings, bool trustsLeases,
        Func<ObservedReplica, bool> isCorrupt)
    {
        List<ReplicaCheck> checks =
        [
            new LeaderPerTermCheck(findings), new VoteCheck(findings, isCorrupt), new LogMatchingCheck(findings),
            new CommittedPrefixCheck(findings), new LeaderCompletenessCheck(findings),
            new DurabilityCheck(findings, isCorrupt), new StateHashCheck(findings),
        ];
        if (trustsLeases) checks.Add(new LeaseExclusionCheck(findings));
        return checks;
    }
}
