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
/// <param name="results">
/// Its results so far, which are empty if it was never proposed. The commands that need a coordinator remain to be run.
/// </param>
/// <param name="calls">The worker.</param>
/// <param name="propose">Submits a write at the beginning of the write path.</param>
internal sealed class SplitBatch(WriteBatch batch, CommandResult[] results, GroupCalls calls,
    Action<WriteBatch> propose)
{
    private const int WaveCommandsMax = 256;

    private readonly BatchCommands _commands = new(batch.Commands);

    /// <summary>The result of each command, or null if the command has not been applied.</summary>
    private readonly CommandResult?[] _results =
        results.Length == 0 ? new CommandResult?[batch.Commands.Count] : Array.ConvertAll(results, IfApplied);

    /// <summary>The keys of the commands that the caller may retry. No later command on them may run before.</summary>
    private readonly HashSet<ByteString> _postponedKeys = [];

    private bool _hasPostponedInterval;
    private int _next;
    private int _running;
    private NodeError? _error;

    public void RunWave()
    {
        var (keys, wave) = (new HashSet<ByteString>(), new List<int>());
        for (; _error is null && _next < _results.Length && wave.Count < WaveCommandsMax; _next++)
        {
            if (_results[_next] is not null) continue;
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

    private static CommandResult? IfApplied(CommandResult result) =>
        result.Status == CommandStatus.NeedsCoordinator ? null : result;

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
        propose(new InternalWrite((write, result, error) => calls.Post(() => Completed(position, write, result, error)))
        {
            Commands = _commands.Select([position]), Deadline = batch.Deadline, Origin = batch.Origin,
            IsBulk = batch.IsBulk,
        });
    }

    private void Completed(int position, WriteBatch write, CommandResult result, NodeError? error)
    {
        if (error is null) _results[position] = IfApplied(result);
        else if (_error is not { OutcomeUnknown: true }) _error = error;
        if (_results[position] is not { IsFinal: true }) Postpone(position);
        if (--_running > 0) return;
        batch.Stages.Add(write.Stages);
        RunWave();
    }

    private void Answer()
    {
        // KeyLocked tells the caller that a command has not been applied and can be retried.
        var answers = Array.ConvertAll(_results,
            result => result ?? new CommandResult(CommandStatus.KeyLocked, default));

        // If some commands were applied, an error that promises no effect would be wrong.
        if (_error is not null
            && (_error.OutcomeUnknown || Array.TrueForAll(answers, result => result.Status == CommandStatus.KeyLocked)))
            batch.Failed(_error);
        else batch.Applied(answers);
    }
}
