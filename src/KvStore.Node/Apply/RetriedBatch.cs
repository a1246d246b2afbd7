using KvStore.StateMachine.Commands;

namespace KvStore.Node.Apply;

/// <summary>
/// The pending commands of a <see cref="Transactions.ParkedWrite"/>, proposed again. It is never parked itself.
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
