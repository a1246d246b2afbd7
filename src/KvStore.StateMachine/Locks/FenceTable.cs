using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Locks;

/// <summary>
/// Which fencing tokens this group accepts for locks whose home is another group. A token is admitted after its home
/// has registered this group for it, and removed by the home before it gives the lock to anybody else.
/// </summary>
/// <remarks>
/// An AdmitFence may come late, or twice, behind the RemoveFence that ended what it stands for, and must not bring the
/// token back. Who proposes it therefore names in it an index that this group had applied before the home was asked
/// (<c>began</c>). The home says yes only while the token holds the lock, and proposes the removal only afterwards, so
/// the removal of a registration has an index greater than the registration's own <c>began</c>. Hence an AdmitFence
/// behind which no removal of its token stands after <c>began</c> was not yet undone. Removals are remembered with
/// their index, the newest <see cref="RemovalsMax"/> of them; whoever began before the newest forgotten one is told to
/// begin again, and then the home refuses.
/// </remarks>
internal sealed class FenceTable(EffectHash hash)
{
    /// <summary>Frozen: what is forgotten must be the same on all replicas.</summary>
    public const int RemovalsMax = 4096;

    /// <summary>By lock; greater than the token of its removal, if that is remembered.</summary>
    private readonly Dictionary<string, ulong> _admitted = new(StringComparer.Ordinal);
    private readonly Dictionary<string, LinkedListNode<Removal>> _removed = new(StringComparer.Ordinal);
    /// <summary>Oldest first.</summary>
    private readonly LinkedList<Removal> _removals = [];
    private LogIndex _forgotten;
    private KnownFences _view = KnownFences.Empty;

    private readonly record struct Removal(string Lock, ulong Token, LogIndex Index);

    /// <summary>Immutable; any thread.</summary>
    public KnownFences Known => Volatile.Read(ref _view);

    /// <returns>
    /// Ok: accepted from now on. Fenced: it has been removed. FenceUnregistered: too late to tell; ask the home again.
    /// </returns>
    public CommandStatus Admit(string name, ulong token, LogIndex began)
    {
        if (Check(name, token) is var known and not CommandStatus.FenceUnregistered) return known;
        if (began < _forgotten) return CommandStatus.FenceUnregistered;
        if (LockLimits.ValidateName(name) is not null || token == 0) return CommandStatus.InvalidArgument;
        _admitted[name] = token;
        Mix(EffectKind.FenceAdmitted, name, token);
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
        Mix(EffectKind.FenceRemoved, name, token);
        if (_removals.Count > RemovalsMax) next = Forget(next);
        Publish(next);
    }

    /// <summary>
    /// After a recovery: every token has to be registered with its home again. Admissions that began before this entry
    /// are refused, because the registration behind them may have been lost.
    /// </summary>
    public void ForgetAdmissions(LogIndex index)
    {
        var next = _admitted.Keys.Aggregate(_view, (view, name) => view.WithoutAdmitted(name));
        _admitted.Clear();
        _forgotten = index;
        Publish(next);
    }

    /// <summary>Ok, Fenced, or FenceUnregistered: only the home knows.</summary>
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
        var restored = KnownFences.Empty;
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

    private KnownFences Forget(KnownFences next)
    {
        var oldest = _removals.First!.Value;
        _removals.RemoveFirst();
        _removed.Remove(oldest.Lock);
        _forgotten = LogIndex.Max(_forgotten, oldest.Index);
        return next.WithoutRemoved(oldest.Lock);
    }

    private void Mix(EffectKind kind, string name, ulong token)
    {
        hash.Change(kind, token, _forgotten.Value, 0);
        hash.Mix(System.Text.Encoding.UTF8.GetBytes(name));
    }

    private void Publish(KnownFences next) => Volatile.Write(ref _view, next);
}
