namespace KvStore.StateMachine.Transactions;

/// <summary>The purpose of a <see cref="TransactionRun"/>.</summary>
internal enum RunMode
{
    /// <summary>One command both computes the transaction's response and writes its records.</summary>
    Direct,

    /// <summary>
    /// Computes the response for one range of a cross-range transaction without writing. The revision is not known yet,
    /// so written keys report revision 0.
    /// </summary>
    DryRun,

    /// <summary>
    /// Performs only the writes to one range of a cross-range transaction. An earlier dry run has already checked the
    /// leases and executed the gets.
    /// </summary>
    Finish,
}
