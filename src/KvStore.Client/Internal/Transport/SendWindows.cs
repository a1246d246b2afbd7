using System.Collections.Concurrent;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// The windows of one sender. The reads and the writes of each group have their own, so that a group without a quorum
/// or a burst of writes delays nothing else. Thread-safe.
/// </summary>
/// <param name="limitsOf">Returns the limits for writes if its argument is true, and otherwise for reads.</param>
internal sealed class SendWindows(Dispatcher dispatcher, Func<bool, WindowLimits> limitsOf)
{
    private readonly ConcurrentDictionary<ulong, SendWindow> _byKey = [];
    private readonly Lock _gate = new();
    /// <summary>The same windows in the order of their creation, which a simulation can repeat.</summary>
    private volatile SendWindow[] _all = [];

    public SendWindow Of(Operation operation)
    {
        var key = (operation.Route!.Group.GroupId << 1) | (operation.IsWrite ? 1UL : 0);
        if (_byKey.TryGetValue(key, out var window)) return window;

        lock (_gate)
        {
            if (_byKey.TryGetValue(key, out window)) return window;
            window = new SendWindow(limitsOf(operation.IsWrite), dispatcher.Time);
            _all = [.. _all, window];
            return _byKey[key] = window;
        }
    }

    /// <summary>Passes the waiting operations that now have a place to their sender.</summary>
    public void Admit(Action<Operation> send)
    {
        foreach (var window in _all)
        {
            while (window.Admit() is { } operation) send(operation);
        }
    }

    /// <summary>
    /// Fails the overdue operations, and routes the others again if their leader has changed or their node has stalled,
    /// because each would otherwise spend an attempt there. The sender must call <see cref="Admit"/> afterwards.
    /// </summary>
    /// <returns>Whether a window needs further sweeps.</returns>
    public bool Sweep(long now)
    {
        var (pending, taken) = (false, new List<Operation>());
        foreach (var window in _all) pending |= window.Sweep(now, taken);
        foreach (var operation in taken) dispatcher.Expire(operation, TimeoutPhase.Queued);
        taken.Clear();

        foreach (var window in _all)
        {
            if (!window.HasWaiting) continue;
            var isStalled = window.DetectStall(now);
            if (isStalled) _ = dispatcher.Topology.RefreshAsync();
            if (isStalled || window.IsNext(dispatcher.HasOutdatedRoute)) window.TakeAll(taken);
        }
        foreach (var operation in taken) dispatcher.Dispatch(operation);
        return pending;
    }

    /// <summary>Fails all waiting operations, because the client is being disposed.</summary>
    public void Close()
    {
        var left = new List<Operation>();
        foreach (var window in _all) window.TakeAll(left);
        foreach (var operation in left) dispatcher.OnFailure(operation, Dispatcher.Disposed);
    }
}
