using KvStore.StateMachine.Commands;

namespace KvStore.Node.Apply;

/// <summary>
/// A batch that proposes the pending commands of a <see cref="Transactions.ParkedWrite"/> again. Unlike the original
/// write, this batch is never parked (set aside for a later retry).
/// </summary>
internal sealed class RetriedBatch(Action<RetriedBatch, CommandResult[]> applied, Action<NodeError> failed,
    Action withdrawn) : WriteBatch
{
    /// <summary>
    /// Called instead of reporting an outcome if the batch is a transaction whose keys are no longer in one group.
    /// </summary>
    public void Withdraw() => withdrawn();

    public override void Applied(ReadOnlySpan<CommandResult> results) => applied(this, results.ToArray());

    public override void Failed(NodeError error) => failed(error);
}
