using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Node.Users;
using KvStore.StateMachine.Users;

namespace KvStore.Server.Access;

/// <summary>
/// Checks long-running calls again when the user table changes or becomes too stale to trust, and when the caller's
/// credential may have lapsed. Thread-safe.
/// </summary>
internal sealed class RunningCalls : IDisposable
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<Entry, bool> _calls = [];
    private readonly UserTableCache _users;
    private readonly TimeProvider _wallClock;
    private readonly ITimer _timer;
    private int _started;

    public RunningCalls(UserTableCache users, TimeProvider wallClock)
    {
        (_users, _wallClock) = (users, wallClock);
        _timer = Ambient.Time.CreateTimer(_ => CheckAll(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>
    /// Registers a check until the result is disposed. <paramref name="check"/> may still be running after the
    /// disposal.
    /// </summary>
    /// <param name="fail">Ends the call if the check throws, because the call may have lost its permission.</param>
    public IDisposable Register(Caller caller, Action check, Action<NodeError> fail)
    {
        var entry = new Entry(this, caller, check, fail);
        _calls[entry] = true;
        if (Interlocked.Exchange(ref _started, 1) == 0) _timer.Change(CheckInterval, CheckInterval);
        return entry;
    }

    public void Dispose() => _timer.Dispose();

    private void CheckAll()
    {
        if (_calls.IsEmpty) return;
        var (users, now) = (_users.Recent(), _wallClock.GetUtcNow());
        foreach (var (entry, _) in _calls) entry.CheckIfDue(users, now);
    }

    private sealed class Entry(RunningCalls calls, Caller caller, Action check, Action<NodeError> fail) : IDisposable
    {
        private UserTable? _checkedWith;

        public void CheckIfDue(UserTable? users, DateTimeOffset now)
        {
            try
            {
                if (Interlocked.Exchange(ref _checkedWith, users) != users || users is null
                    || caller.Token?.ExpiresAt <= now || caller.Kind == CallerKind.Node)
                    check();
            }
            catch (Exception e)
            {
                fail(NodeError.Unexpected(e, outcomeUnknown: false));
            }
        }

        public void Dispose() => calls._calls.TryRemove(this, out _);
    }
}
