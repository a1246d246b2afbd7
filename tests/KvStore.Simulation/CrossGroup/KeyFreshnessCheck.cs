using KvStore.Simulation.Checks;
using KvStore.StateMachine;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Checks that a read, a snapshot or the start of a watch includes every write to its keys that was acknowledged before
/// the call. <see cref="FreshnessCheck"/> cannot verify this across groups, because a transaction reports its revision
/// in only one range. At the end of the run, this check looks up the revisions in the other ranges in the committed
/// history.
/// </summary>
internal sealed class KeyFreshnessCheck(Findings findings, CommittedWrites log, AtomicWritesCheck writes)
{
    private readonly List<Observation> _observations = [];

    private readonly record struct Observation(string What, RangeId Range, KeyInterval Keys, long Called,
        ulong Revision);

    public void Observed(string what, RangeId range, KeyInterval keys, long called, ulong revision) =>
        _observations.Add(new Observation(what, range, keys, called, revision));

    public void Finish()
    {
        foreach (var ofRange in _observations.GroupBy(observation => observation.Range))
            Check(log.Of(ofRange.Key), ofRange.OrderBy(observation => observation.Revision));
    }

    private void Check(IReadOnlyList<CommittedWrite> history, IEnumerable<Observation> byRevision)
    {
        // earliest[i] is the earliest acknowledgement time of write i and all later writes. It bounds the search.
        var earliest = new long[history.Count + 1];
        earliest[^1] = long.MaxValue;
        for (var i = history.Count - 1; i >= 0; i--)
            earliest[i] = Math.Min(earliest[i + 1], AcknowledgedAt(history[i]));
        // A call needs time to reach a node, so it must also see a write that was acknowledged at the instant of the
        // call.
        var firstUnseen = 0;
        foreach (var seen in byRevision)
        {
            while (firstUnseen < history.Count && history[firstUnseen].Revision <= seen.Revision) firstUnseen++;
            for (var i = firstUnseen; earliest[i] <= seen.Called; i++)
                if (AcknowledgedAt(history[i]) <= seen.Called && seen.Keys.Contains(history[i].Key))
                    findings.Report(FreshnessCheck.Name,
                        $"a {seen.What} of {seen.Keys}, called at {seen.Called / 1e9:F6} s, saw revision "
                        + $"{seen.Revision}, but {history[i]} was acknowledged before that call");
        }
    }

    private long AcknowledgedAt(CommittedWrite write) =>
        ValueTag.WriterOf(write.Value) is { } id ? writes[id].AcknowledgedAt : long.MaxValue;
}
