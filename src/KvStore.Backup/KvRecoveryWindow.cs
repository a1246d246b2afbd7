namespace KvStore.Backup;

/// <summary>A period in which a continuous backup can restore the state at any whole second.</summary>
/// <param name="From">The first recovery point.</param>
/// <param name="Until">The last recovery point.</param>
/// <param name="Keyspaces">The keyspaces that can be restored.</param>
/// <param name="Name">The name of the continuous backup, which is the label <c>backup</c> of its metrics.</param>
public sealed record KvRecoveryWindow(DateTimeOffset From, DateTimeOffset Until, IReadOnlyList<string> Keyspaces,
    string Name);
