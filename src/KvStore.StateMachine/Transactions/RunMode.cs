namespace KvStore.StateMachine.Transactions;

/// <summary>What a <see cref="TransactionRun"/> is for.</summary>
internal enum RunMode
{
    /// <summary>The transaction is answered and written by the same command.</summary>
    Direct,

    /// <summary>A share is only answered. Its revision is not known yet, so keys that it writes show 0.</summary>
    DryRun,

    /// <summary>A share is only written. Its dry run has admitted its leases and answered its gets.</summary>
    Finish,
}
