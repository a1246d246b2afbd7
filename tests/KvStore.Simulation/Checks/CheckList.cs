namespace KvStore.Simulation.Checks;

/// <summary>The Raft invariants that every run checks. To add one, write its class and list it here.</summary>
internal static class CheckList
{
    /// <param name="isCorrupt">Whether a fault has corrupted a replica's disk, so that it may have lost acknowledged
    /// entries.</param>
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
