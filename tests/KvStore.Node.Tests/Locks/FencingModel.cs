using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.Node.Tests.Locks;

/// <summary>
/// Runs the real lock tables of three groups, and compares them with a simple model. The lock's home group is
/// represented by a <c>LockTable</c>, and each of the two other groups by a <c>FenceTable</c>. Each group has its own
/// log index, and messages between groups remain deliverable indefinitely.
/// </summary>
internal sealed class FencingModel
{
    private static readonly string[] Names = ["a", "b"];
    private const int Leases = 5;

    private readonly Dictionary<string, List<ulong>> _claims = Names.ToDictionary(name => name, _ => new List<ulong>());
    private readonly Dictionary<string, ulong> _lastToken = Names.ToDictionary(name => name, _ => 0UL);
    private readonly List<(ulong Group, string Name, ulong Token, LogIndex Began)> _admissions = [];
    private readonly List<PendingRemoval> _removals = [];
    private readonly List<PendingRemoval> _confirmations = [];
    private readonly Dictionary<ulong, ulong> _indexes = new() { [0] = 1, [1] = 1, [2] = 1 };
    private LockTable _home = NewHome();
    private readonly Dictionary<ulong, FenceTable> _groups = new()
    {
        [1] = new FenceTable(new StateHasher(0)), [2] = new FenceTable(new StateHasher(0)),
    };

    private static LockTable NewHome() => new(new StateHasher(0), _ => true, _ => false);

    private LogIndex Next(ulong group) => new(++_indexes[group]);

    public void Do(int step)
    {
        var name = Names[step & 1];
        var lease = (ulong)(step / 2 % Leases);
        switch (step / 10 % 10)
        {
            case 0 or 1: Acquire(name, lease); break;
            case 2: Release(name, lease); break;
            case 3: EndLease(lease); break;
            case 4: Withdraw(name, lease); break;
            case 5 or 6: Register(name, 1 + lease % 2, (int)lease); break;
            case 7: Deliver(_admissions, step, Admit); break;
            case 8: Deliver(_removals, step, Remove); break;
            case 9:
                Deliver(_confirmations, step,
                    confirmed => _home.ConfirmRemoval(confirmed.Lock, confirmed.Token, confirmed.Group, Next(0)));
                break;
        }
        if (step == 255) Restart();
        _home.Publish();
        foreach (var removal in _home.Removals)
            if (!_removals.Contains(removal)) _removals.Add(removal);
        Compare();
    }

    /// <summary>Delivers all messages, and asserts that the first claimant of each lock holds it.</summary>
    public void Finish()
    {
        foreach (var removal in _removals.ToList()) Remove(removal);
        foreach (var confirmed in _confirmations)
            _home.ConfirmRemoval(confirmed.Lock, confirmed.Token, confirmed.Group, Next(0));
        Compare();
        foreach (var name in Names.Where(name => _claims[name].Count > 0))
            Assert.Equal(_claims[name][0], _home.Find(name)!.Holder?.Lease);
    }

    private void Acquire(string name, ulong lease)
    {
        if (!_claims[name].Contains(lease)) _claims[name].Add(lease);
        Assert.Equal(CommandStatus.Ok, _home.Acquire(name, lease, default, LockWaiting.Queue, Next(0)).Status);
    }

    private void Release(string name, ulong lease)
    {
        if (_home.Find(name) is not { Holder: { } holder } record) return;
        if (holder.Lease != lease)
        {
            // A stale token releases nothing.
            Assert.False(_home.Release(name, record.Token - 1, Next(0)).Flag);
            return;
        }
        _claims[name].Remove(lease);
        Assert.True(_home.Release(name, record.Token, Next(0)).Flag);
    }

    private void EndLease(ulong lease)
    {
        foreach (var name in Names) _claims[name].Remove(lease);
        _home.LeaseEnded(lease, Next(0));
    }

    private void Withdraw(string name, ulong lease)
    {
        if (_home.Withdraw(name, lease, Next(0)).Flag) _claims[name].Remove(lease);
    }

    /// <summary>
    /// Asks the lock's home group to register a group for the current or an earlier token. The group's log index is
    /// read first, as the protocol requires. On success, a message that admits the token is queued for later delivery.
    /// </summary>
    private void Register(string name, ulong group, int back)
    {
        var began = new LogIndex(_indexes[group]);
        var token = Math.Max(1, _lastToken[name] - (ulong)Math.Min((long)_lastToken[name], back / 3));
        var result = _home.Register(name, token, new GroupId(group));
        Assert.Equal(_home.Find(name) is { Holder: not null } record && record.Token == token,
            result.Status == CommandStatus.Ok);
        if (result.Status == CommandStatus.Ok) _admissions.Add((group, name, token, began));
    }

    private static void Deliver<T>(List<T> messages, int step, Action<T> deliver)
    {
        if (messages.Count > 0) deliver(messages[step * 7 % messages.Count]);
    }

    private void Admit((ulong Group, string Name, ulong Token, LogIndex Began) admission)
    {
        Next(admission.Group);
        _groups[admission.Group].Admit(admission.Name, admission.Token, admission.Began);
    }

    private void Remove(PendingRemoval removal)
    {
        _groups[removal.Group.Value].Remove(removal.Lock, removal.Token, Next(removal.Group.Value));
        _confirmations.Add(removal);
    }

    private void Restart()
    {
        var restored = NewHome();
        restored.Restore(
            _home.All.Select(
                record =>
                    LockRecordCodec.FromRecord(
                        LockState.Parser.ParseFrom(
                            Google.Protobuf.MessageExtensions.ToByteArray(LockRecordCodec.ToRecord(record))))),
                            _home.LastToken);
        Assert.Equal(_home.Bytes, restored.Bytes);
        _home = restored;
    }

    private void Compare()
    {
        foreach (var name in Names)
        {
            var record = _home.Find(name);
            var expected = _claims[name];
            List<ulong> found = record is null
                ? [] : [.. record.Holder is { } holder ? [holder.Lease] : Array.Empty<ulong>(),
                    .. record.Waiting.Select(claim => claim.Lease)];
            Assert.Equal(expected, found);
            // A lock with waiters may lack a holder only while a group still accepts the previous token.
            if (expected.Count > 0 && record!.Holder is null) Assert.NotEmpty(record.Groups);
            if (record?.Holder is not null)
            {
                Assert.True(record.Token >= _lastToken[name], "tokens of a lock only grow");
                _lastToken[name] = record.Token;
                foreach (var group in _groups.Values)
                    for (var token = record.Token > 40 ? record.Token - 40 : 1; token < record.Token;
                         token++)
                        Assert.NotEqual(CommandStatus.Ok, group.Check(name, token));
            }
            foreach (var group in _groups.Values)
                Assert.NotEqual(CommandStatus.Ok, group.Check(name, _lastToken[name] + 1));
        }
    }
}
