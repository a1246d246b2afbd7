namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>
/// The kind of run that a seed makes. The periods have no common factor, so consecutive seeds go through all
/// combinations.
/// </summary>
internal sealed class TransactionsSetup(ulong seed)
{
    /// <summary>The number of seeds after which the combinations repeat.</summary>
    public const int Period = 2 * 3 * 5 * 7;

    public TransactionFaults Faults => (TransactionFaults)(seed % 3);

    /// <summary>The number of groups that hold the data, if the cluster has so many.</summary>
    public int Groups => seed % 5 == 0 ? 1 : 2 + (int)(seed % 5 % 2);

    public bool StartsAtOldVersion => seed % 7 < 3;

    public bool OnlyRaces => Faults == TransactionFaults.LostPrepares && Groups > 1 && seed % 2 == 1;
}

internal enum TransactionFaults
{
    None,

    /// <summary>Single commits stall halfway, while all groups keep serving the others.</summary>
    LostPrepares,

    /// <summary>The faults of nodes, disks and networks, and the rare answers of the stack simulation.</summary>
    All,
}
