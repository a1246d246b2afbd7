namespace KvStore.Client.Internal.Watching;

/// <summary>
/// The running parts of one watch, which follow the ranges as they are split and merged. Thread-safe.
/// </summary>
/// <remarks>
/// Each watched key belongs to exactly one part. When several parts lie in one range, a further part joins them: it
/// starts at their lowest revision, and replaces them once it has caught up with all of them. Until then it may be
/// discarded, and the consumer drops the events that arrive twice.
/// </remarks>
internal sealed class WatchParts(WatchSession session, Dispatcher dispatcher, KvRange keys)
{
    private readonly Lock _gate = new();
    private readonly List<RangeWatch> _parts = [];
    private readonly List<Task> _running = [];
    private long _joinedAt;
    private bool _isStopped;

    /// <summary>Adds parts in one step, so that a join never sees only some of them.</summary>
    public void Start(params List<RangeWatch> parts)
    {
        lock (_gate)
        {
            if (_isStopped) return;
            _running.RemoveAll(static task => task.IsCompleted);
            _parts.AddRange(parts);
            foreach (var part in parts) _running.Add(Task.Run(part.RunAsync));
        }
    }

    /// <summary>Ends a part where <paramref name="rest"/> begins, and starts that part for the other keys.</summary>
    public void Split(RangeWatch part, RangeWatch rest)
    {
        lock (_gate)
        {
            part.Interval = part.Interval with { End = rest.Interval.Start };
            if (_parts.Contains(part)) Start(rest);
        }
    }

    /// <summary>Removes a joining part whose attempt has ended before it could replace the others.</summary>
    public void Discard(RangeWatch part)
    {
        lock (_gate) _parts.Remove(part);
    }

    /// <summary>Returns the watched keys that lie in the range of a route.</summary>
    public KvRange KeysIn(WatchRoute place) => KeyIntervals.Clip(keys, place.Route.Keys);

    /// <summary>Lets a joining part replace the others of its range, unless one of them is ahead of it.</summary>
    public bool TryReplaceOthers(RangeWatch joining)
    {
        lock (_gate)
        {
            var others = Within(joining.Interval);
            if (!others.Remove(joining) || others.Exists(other => other.Revision > joining.Revision)) return false;
            foreach (var other in others)
            {
                _parts.Remove(other);
                other.Stop();
            }
            return true;
        }
    }

    /// <summary>Starts one part for all watched keys of a range, if several parts are established there.</summary>
    /// <param name="place">A replica of the range.</param>
    /// <param name="pause">The time that must have passed since the previous join began.</param>
    public void Join(WatchRoute place, TimeSpan pause)
    {
        lock (_gate)
        {
            if (dispatcher.Elapsed(_joinedAt) < pause) return;
            var inside = Within(KeysIn(place));
            if (inside.Count < 2
                || inside.Exists(part => part.JoinsAt is not null || part.Place?.Route.RangeId != place.Route.RangeId))
                return;
            _joinedAt = dispatcher.Now;
            var lowest = inside.Min(part => part.Revision);
            Start(new RangeWatch(session, dispatcher, KeysIn(place), lowest) { JoinsAt = place });
        }
    }

    public Task StopAsync()
    {
        lock (_gate)
        {
            _isStopped = true;
            foreach (var part in _parts) part.Stop();
            return Task.WhenAll(_running);
        }
    }

    private List<RangeWatch> Within(KvRange interval) =>
        _parts.FindAll(part => KeyIntervals.Overlap(part.Interval, interval) is not null);
}
