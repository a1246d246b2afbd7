using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Indexes;

namespace KvStore.Node.Writes;

/// <summary>
/// Runs the rest of a batch in which a command needs a coordinator for its index entries. A two-phase commit decides
/// one command, so each is proposed alone. They run in waves of commands that name different keys, which keeps the
/// order of the commands on each key. Only the <see cref="GroupCalls"/> worker uses it.
/// </summary>
/// <param name="batch">The caller's batch.</param>
/// <param name="results">Its results so far. The commands that need a coordinator remain to be run.</param>
/// <param name="calls">The worker.</param>
/// <param name="propose">Submits a write at the beginning of the write path.</param>
internal sealed class SplitBatch(WriteBatch batch, CommandResult[] results, GroupCalls calls,
    Action<WriteBatch> propose)
{
    private const int WaveCommandsMax = 256;

    private readonly BatchCommands _commands = new(batch.Commands);

    /// <summary>The keys of the commands that the caller may retry. No later command on them may run before.</summary>
    private readonly HashSet<ByteString> _postponedKeys = [];

    private bool _hasPostponedInterval;
    private int _next = Array.FindIndex(results, result => result.Status == CommandStatus.NeedsCoordinator);
    private int _running;
    private NodeError? _error;

    public void RunWave()
    {
        var (keys, wave) = (new HashSet<ByteString>(), new List<int>());
        for (; _error is null && _next < results.Length && wave.Count < WaveCommandsMax; _next++)
        {
            if (results[_next].Status != CommandStatus.NeedsCoordinator) continue;
            var (named, hasInterval) = KeysOf(_next);
            if (wave.Count > 0 && (hasInterval || keys.Overlaps(named))) break;
            if (_hasPostponedInterval || (hasInterval ? _postponedKeys.Count > 0 : _postponedKeys.Overlaps(named)))
            {
                Postpone(_next);
                continue;
            }
            wave.Add(_next);
            keys.UnionWith(named);
            if (hasInterval) break;
        }
        _running = wave.Count;
        if (wave.Count == 0) Answer();
        foreach (var position in wave) Propose(position);
    }

    private (List<ByteString> Keys, bool HasInterval) KeysOf(int position)
    {
        var uses = AccessedKeys.AllOf(EquivalentTransaction.Of(_commands[position], range: default, int.MaxValue));
        return (uses.ConvertAll(use => use.Key), uses.Exists(use => use.End is not null));
    }

    private void Postpone(int position)
    {
        var (keys, hasInterval) = KeysOf(position);
        _postponedKeys.UnionWith(keys);
        _hasPostponedInterval |= hasInterval;
    }

    private void Propose(int position)
    {
        // If the command fails without a result, the caller is told that it has not been applied and can be retried.
        results[position] = new CommandResult(CommandStatus.KeyLocked, default);
        propose(new InternalWrite((write, result, error) => calls.Post(() => Completed(position, write, result, error)))
        {
            Commands = _commands.Select([position]), Deadline = batch.Deadline, Origin = batch.Origin,
            IsBulk = batch.IsBulk,
        });
    }

    private void Completed(int position, WriteBatch write, CommandResult result, NodeError? error)
    {
        if (error is null) results[position] = result;
        else if (_error is not { OutcomeUnknown: true }) _error = error;
        if (!results[position].IsFinal) Postpone(position);
        if (--_running > 0) return;
        batch.Stages.Add(write.Stages);
        RunWave();
    }

    private void Answer()
    {
        for (var i = 0; i < results.Length; i++)
            if (results[i].Status == CommandStatus.NeedsCoordinator) results[i] = new(CommandStatus.KeyLocked, default);

        // If some commands were applied, an error that promises no effect would be wrong.
        if (_error is not null
            && (_error.OutcomeUnknown || Array.TrueForAll(results, result => result.Status == CommandStatus.KeyLocked)))
            batch.Failed(_error);
        else batch.Applied(results);
    }
}
