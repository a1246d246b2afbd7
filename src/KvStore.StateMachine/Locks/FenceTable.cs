using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// The fencing tokens that this group accepts for locks that another group owns (the lock's home). A token is admitted
/// after the home has registered this group for it. The home removes the token before it grants the lock to the next
/// holder.
/// </summary>
/// <remarks>
/// A delayed or duplicated AdmitFence may arrive after the RemoveFence for its token, and must not bring the token
/// back. The proposer therefore includes <c>began</c>, an index that this group had applied before the home was asked.
/// The home registers a token only while it holds the lock, and proposes the removal only afterwards, so the removal
/// always has an index greater than <c>began</c>. An AdmitFence is therefore still valid if its token has not been
/// removed after <c>began</c>. The table remembers the newest <see cref="RemovalsMax"/> removals with their indexes. If
/// <c>began</c> is older than the newest forgotten removal, the proposer must register again, and the home then refuses
/// a token that no longer holds the lock.
/// </remarks>
internal sealed class FenceTable(StateHasher hash)
{
    /// <summary>
    /// The number of removals that are remembered. It must never change, because all replicas must forget the same
    /// removals.
    /// </summary>
    public const int RemovalsMax = 4096;

    /// <summary>
    /// The fencing token that this group accepts for each lock. If the table also remembers a removed token for the
    /// lock, the accepted token is the greater one.
    /// </summary>
    private readonly Dictionary<string, ulong> _admitted = new(StringComparer.Ordinal);
    private readonly Dictionary<string, LinkedListNode<Removal>> _removed = new(StringComparer.Ordinal);
    /// <summary>The remembered removals, oldest first.</summary>
    private readonly LinkedList<Removal> _removals = [];
    private LogIndex _forgotten;
    private FencingTokenSnapshot _view = FencingTokenSnapshot.Empty;

    private readonly record struct Removal(string Lock, ulong Token, LogIndex Index);

    /// <summary>An immutable snapshot of the admitted and removed tokens. Safe to read from any thread.</summary>
    public FencingTokenSnapshot Known => Volatile.Read(ref _view);

    /// <returns>Ok if the token is accepted from now on, or Fenced if it has been removed. FenceUnregistered if the
    /// command is too old to decide, so that the caller must register with the lock's home again.</returns>
    public CommandStatus Admit(string name, ulong token, LogIndex began)
    {
        if (Check(name, token) is var known and not CommandStatus.FenceUnregistered) return known;
        if (began < _forgotten) return CommandStatus.FenceUnregistered;
        if (LockLimits.ValidateName(name) is not null || token == 0) return CommandStatus.InvalidArgument;
        _admitted[name] = token;
        Mix(StateChangeKind.FenceAdmitted, name, token);
        Publish(_view.WithAdmitted(name, token));
        return CommandStatus.Ok;
    }

    public void Remove(string name, ulong token, LogIndex index)
    {
        if (RemovedToken(name) >= token) return;
        if (_removed.Remove(name, out var older)) _removals.Remove(older);
        _removed.Add(name, _removals.AddLast(new Removal(name, token, index)));
        var next = _view.WithRemoved(name, token);
        if (_admitted.TryGetValue(name, out var accepted) && accepted <= token)
        {
            _admitted.Remove(name);
            next = next.WithoutAdmitted(name);
        }
        Mix(StateChangeKind.FenceRemoved, name, token);
        if (_removals.Count > RemovalsMax) next = Forget(next);
        Publish(next);
    }

    /// <summary>
    /// Forgets the accepted tokens after a recovery, so that this group must register for each token again with the
    /// group that owns the lock. Admissions that began before this entry are refused, because their registration may
    /// have been lost.
    /// </summary>
    public void ForgetAdmissions(LogIndex index)
    {
        var next = _admitted.Keys.Aggregate(_view, (view, name) => view.WithoutAdmitted(name));
        _admitted.Clear();
        _forgotten = index;
        Publish(next);
    }

    /// <summary>Returns Ok or Fenced, or FenceUnregistered if only the group that owns the lock can decide.</summary>
    public CommandStatus Check(string name, ulong token)
    {
        if (_admitted.TryGetValue(name, out var accepted) && accepted >= token)
            return accepted == token ? CommandStatus.Ok : CommandStatus.Fenced;
        return RemovedToken(name) >= token ? CommandStatus.Fenced : CommandStatus.FenceUnregistered;
    }

    public void Capture(GroupState state)
    {
        foreach (var (name, token) in _admitted.OrderBy(pair => pair.Key, StringComparer.Ordinal))
            state.AdmittedFences.Add(new AdmittedFence { Lock = name, Token = token });
        foreach (var removal in _removals)
            state.RemovedFences.Add(
                new RemovedFence { Lock = removal.Lock, Token = removal.Token, Index = removal.Index.Value });
        state.FenceRemovalsForgotten = _forgotten.Value;
    }

    public void Restore(GroupState state)
    {
        var restored = FencingTokenSnapshot.Empty;
        foreach (var fence in state.AdmittedFences)
        {
            _admitted.Add(fence.Lock, fence.Token);
            restored = restored.WithAdmitted(fence.Lock, fence.Token);
        }
        foreach (var fence in state.RemovedFences)
        {
            _removed.Add(fence.Lock,
                _removals.AddLast(new Removal(fence.Lock, fence.Token, new LogIndex(fence.Index))));
            restored = restored.WithRemoved(fence.Lock, fence.Token);
        }
        _forgotten = new LogIndex(state.FenceRemovalsForgotten);
        Publish(restored);
    }

    private ulong RemovedToken(string name) => _removed.TryGetValue(name, out var node) ? node.Value.Token : 0;

    private FencingTokenSnapshot Forget(FencingTokenSnapshot next)
    {
        var oldest = _removals.First!.Value;
        _removals.RemoveFirst();
        _removed.Remove(oldest.Lock);
        _forgotten = LogIndex.Max(_forgotten, oldest.Index);
        return next.WithoutRemoved(oldest.Lock);
    }

    private void Mix(StateChangeKind kind, string name, ulong token)
    {
        hash.Change(kind, token, _forgotten.Value, 0);
        hash.Mix(System.Text.Encoding.UTF8.GetBytes(name));
    }

    private void Publish(FencingTokenSnapshot next) => Volatile.Write(ref _view, next);
}
