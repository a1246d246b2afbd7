using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Transactions;

/// <summary>
/// A batch in which a command was blocked by a key lock. That command and the later commands were not applied, and are
/// proposed again. The caller gets all results together, and a command that times out keeps the status KeyLocked.
/// </summary>
internal sealed class ParkedWrite : LockWaiter
{
    private readonly WriteBatch _batch;
    private readonly KeyspaceId _keyspace;
    private readonly CommandResult[] _results;
    private readonly BatchCommands _commands;
    private readonly Action<WriteBatch, CommandResult[]> _answer;

    /// <summary>The positions of the commands that remain to be applied, in order.</summary>
    private readonly List<int> _pending;
    private KeyLocks? _locks;

    public ParkedWrite(WriteBatch batch, KeyspaceId keyspace, CommandResult[] results, MonotonicTime now,
        TimeSpan timeLimit, Action<WriteBatch, CommandResult[]> answer) : base(now)
    {
        (_batch, _keyspace, _results) = (batch, keyspace, results);
        (_commands, _answer) = (new BatchCommands(batch.Commands), answer);
        _pending = [.. Enumerable.Range(0, results.Length).Where(IsLocked)];
        TimeLimit = timeLimit;
        GivesUpAt = now + TimeLimit;
    }

    /// <summary>The caller's batch.</summary>
    public WriteBatch Batch => _batch;

    public TimeSpan TimeLimit { get; }

    /// <summary>The time after which commands whose keys are still locked fail.</summary>
    public MonotonicTime GivesUpAt { get; }

    public MonotonicTime Deadline => _batch.Deadline;

    public bool HasPending => _pending.Count > 0;

    /// <summary>The locks that the first pending command needs.</summary>
    public override KeyLocks Locks => _locks ??= LocksOf(_pending[0]);

    public override int Bytes => _batch.Commands.Bytes.Length;

    /// <summary>Returns a lock holder that the first pending command must wait for, or null if there is none.</summary>
    public PreparedTransaction? FindBlocker(PreparedTransactionSet? open) => FindBlocker(open, _pending[0], Locks);

    /// <summary>Returns the pending commands as a batch.</summary>
    public ValidatedCommands Pending() => _commands.Select(_pending);

    /// <summary>Records the results of <see cref="Pending"/>.</summary>
    public void Take(CommandResult[] results, WriteBatch applied)
    {
        _batch.Stages.Add(applied.Stages);
        for (var i = 0; i < results.Length; i++) _results[_pending[i]] = results[i];
        if (_pending.RemoveAll(position => !IsLocked(position)) > 0) _locks = null;
    }

    /// <summary>Fails the first pending command, and every other pending command that a lock would block.</summary>
    public void GiveUpLocked(PreparedTransactionSet? open)
    {
        var first = _pending[0];
        _pending.RemoveAll(position => position == first || FindBlocker(open, position, LocksOf(position)) is not null);
        _locks = null;
    }

    /// <summary>Adds the wait to the stages of the caller's batch. Call it once, at the end of the wait.</summary>
    public void ReportWait() => _batch.Stages.Add(new CallStages { LockWait = Waited, Conflict = Conflict });

    public void Answer()
    {
        ReportWait();
        _answer(_batch, _results);
    }

    public override void Fail(NodeError error)
    {
        // If some commands were applied, an error that promises no effect would be wrong. In that case the caller gets
        // the results, and the unapplied commands keep their retryable status.
        if (error.OutcomeUnknown || _results.All(result => result.Status == CommandStatus.KeyLocked))
        {
            ReportWait();
            _batch.Failed(error);
        }
        else Answer();
    }

    private bool IsLocked(int position) => _results[position].Status == CommandStatus.KeyLocked;

    private PreparedTransaction? FindBlocker(PreparedTransactionSet? open, int position, KeyLocks locks)
    {
        var takesOver = _batch.Commands.AcrossRanges
            ? Transaction.Parser.ParseFrom(_commands[position].Transaction).Reservation : ByteString.Empty;
        return open?.All.FirstOrDefault(part => part.BlocksTransaction(locks, takesOver));
    }

    private KeyLocks LocksOf(int position) => KeyLocks.Of(_keyspace, _commands[position]);
}
