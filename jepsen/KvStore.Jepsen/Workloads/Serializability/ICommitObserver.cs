using KvStore.Client.Transactions;

namespace KvStore.Jepsen.Workloads.Serializability;

/// <summary>Learns which generated transactions have committed, and which have conflicted.</summary>
internal interface ICommitObserver
{
    /// <param name="call">The steps and results of this attempt.</param>
    void AttemptEnded(GeneratedCall call, IKvTransactionContext attempt, bool hasCommitted);

    void OneShotEnded(GeneratedCall call, Step.Branch transaction, bool hasSucceeded);
}
