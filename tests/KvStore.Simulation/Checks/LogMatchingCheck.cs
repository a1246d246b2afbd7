using KvStore.Raft;
using KvStore.Simulation.World;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that two logs with an entry of the same index and term are identical up to that entry (Raft paper §5.3). It
/// compares the content of the entry and the term of the preceding entry.
/// </summary>
internal sealed class LogMatchingCheck(Findings findings) : ReplicaCheck("log matching", findings)
{
    private readonly Dictionary<(GroupId, LogIndex, Term), (Term Before, ulong Content)> _entries = [];

    public override void Logging(ObservedReplica replica, IReadOnlyList<Entry> entries)
    {
        var first = entries[0].Index;
        if (first > replica.Last.Next || first <= replica.Base)
            Report($"{replica} logs entry {first}, though its log holds {replica.Base.Next} to {replica.Last}");
        var before = replica.TermAt(first.Previous);
        foreach (var entry in entries)
        {
            var found = (before, TraceLog.HashOf(entry.Payload.Span) ^ (ulong)entry.Kind);
            if (!_entries.TryAdd((replica.Group.Id, entry.Index, entry.Term), found)
                && _entries[(replica.Group.Id, entry.Index, entry.Term)] is var other && other != found)
                Report($"{replica} logs entry {entry.Index} of term {entry.Term}, which is another one elsewhere "
                    + $"({(other.Before == before ? "its content differs" : $"the entry before it is of term {before} here and of term {other.Before} there")})");
            before = entry.Term;
        }
    }
}
