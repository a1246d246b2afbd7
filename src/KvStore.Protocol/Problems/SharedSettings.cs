namespace KvStore.Protocol.Problems;

/// <summary>
/// The settings whose differences between nodes clients or operators would notice. Anyone who may read metrics may
/// read their values, so none of them may hold a secret or a key name.
/// </summary>
internal static class SharedSettings
{
    private const string History = "The retained history changes with the leader, so watches and backups can lose "
        + "their position after a failover.";
    private const string Balancing = "Balancing and repairs change their goals with the leader of the meta group.";
    private const string Limits = "A client's rate limit depends on the node that it connects to.";

    /// <summary>The settings, each with the effect of a difference.</summary>
    public static readonly (string Name, string Effect)[] Effects =
    [
        ("Tls", "Some nodes accept connections that others refuse, and users cannot be created."),
        ("EtcdPasswordsWithoutTls", "Only some nodes let the users of etcd keyspaces sign in without TLS."),
        ("ValueBytesMax", "Some nodes refuse values that others accept."),
        ("LeaseReads", "Only some leaders serve reads without a quorum round, and rely on the clocks for that."),
        ("HistorySecondsKept", History), ("HistoryRevisionsKept", History), ("BackupHistoryMebibytesMax", History),
        ("BalanceKeyspaceMebibytes", Balancing), ("BalanceUtilizationPercent", Balancing),
        ("SilentNodeSecondsMax", Balancing), ("ShareOperationsPerSecond", Limits), ("ShareBytesPerSecond", Limits),
    ];

    public static IEnumerable<string> Names => Effects.Select(setting => setting.Name);
}
