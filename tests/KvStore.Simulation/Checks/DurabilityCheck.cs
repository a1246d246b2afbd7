using KvStore.Raft;

namespace KvStore.Simulation.Checks;

/// <summary>
/// Checks that a replica acknowledges only entries that it has, and still has them after every crash.
/// </summary>
internal sealed class DurabilityCheck(Findings findings, Func<ObservedReplica, bool> isCorrupt)
    : ReplicaCheck("acknowledged entries are durable", findings)
{
    public override void Sent(ObservedReplica replica, in SentMessage message)
    {
        if (message.Kind != MessageKind.AppendEntriesResponse || message.Reject) return;
        // Ignore an acknowledgement from an older term if a newer leader has since replaced the log. Such an
        // acknowledgement is equivalent to a message that the network delayed.
        if (replica.TermAt(replica.Last) > message.Term) return;
        var index = message.Index;
        if (index > replica.Last)
            Report($"{replica} acknowledges entry {index}, though its log ends at {replica.Last}");
        else if (index > replica.Acknowledged) replica.Acknowledged = index;
    }

    public override void Started(ObservedReplica replica, RaftInitialState start)
    {
        if (isCorrupt(replica)) return;
        var last = start.SnapshotIndex + (ulong)start.Entries.Count;
        if (last < replica.Acknowledged)
            Report($"{replica} starts with a log that ends at {last}, though it had acknowledged entry "
                + $"{replica.Acknowledged}");
        foreach (var entry in start.Entries)
        {
            if (entry.Index > replica.Acknowledged) return;
            if (replica.TermAt(entry.Index) is var term && term != Term.None && term != entry.Term)
            {
                Report($"{replica} starts with entry {entry.Index} of term {entry.Term}, though it had acknowledged "
                    + $"that of term {term}");
                return;
            }
        }
    }
}
