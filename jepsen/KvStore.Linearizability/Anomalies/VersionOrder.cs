namespace KvStore.Linearizability.Anomalies;

/// <summary>The known order of the values of one key.</summary>
/// <remarks>
/// The order is derived from four rules. The absent value comes first. A value that an operation read precedes the
/// value that the operation wrote in its place. A comma-separated list precedes the list that extends it. Because each
/// key is linearizable on its own, value A precedes value B if an operation on A returned before an operation on B was
/// called, unless the reverse is also true.
/// </remarks>
internal sealed class VersionOrder
{
    private sealed class AccessTimes
    {
        public long FirstReturn { get; set; } = long.MaxValue;
        public long LastCall { get; set; } = long.MinValue;
    }

    private readonly Dictionary<Value, AccessTimes> _times = [];
    private readonly HashSet<(Value Before, Value After)> _pairs = [];

    /// <summary>
    /// Records the call and return times of an operation that read or wrote the value. A read followed by a write is
    /// also recorded through <see cref="Replaced"/>.
    /// </summary>
    public void Touched(Value value, Operation by)
    {
        if (!_times.TryGetValue(value, out var times)) _times[value] = times = new AccessTimes();
        times.LastCall = Math.Max(times.LastCall, by.Call);
        if (by.Outcome == Outcome.Completed && by.Return is { } at) times.FirstReturn = Math.Min(times.FirstReturn, at);
    }

    public void Replaced(Value before, Value after) => _pairs.Add((before, after));

    public IReadOnlyCollection<(Value Before, Value After)> Pairs()
    {
        foreach (var (value, times) in _times)
        {
            if (!value.IsAbsent) _pairs.Add((Value.Absent, value));
            if (!value.IsAbsent && value.Text.LastIndexOf(',') is > 0 and var comma
                && _times.ContainsKey(value.Text[..comma]))
                _pairs.Add((value.Text[..comma], value));
            foreach (var (other, otherTimes) in _times)
            {
                if (value == other || value.IsAbsent || other.IsAbsent) continue;
                if (times.FirstReturn < otherTimes.LastCall && otherTimes.FirstReturn >= times.LastCall)
                    _pairs.Add((value, other));
            }
        }
        return _pairs;
    }
}
