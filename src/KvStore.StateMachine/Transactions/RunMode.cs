namespace KvStore.StateMachine.Transactions;

/// <summary>The purpose of a <see cref="TransactionRun"/>.</summary>
internal enum RunMode
{
    /// <summary>One command both computes the transaction's response and writes its records.</summary>
    Direct,

    /// <summary>
    /// The run only computes the response of a share. The revision is not known yet, so written keys report revision 0.
    /// </summary>
    DryRun,

    /// <summary>
    /// The run only writes a share. Its dry run has already checked the leases and executed the gets.
    /// </summary>
    Finish,
}
