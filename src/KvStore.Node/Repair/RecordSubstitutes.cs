using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Repair;

/// <summary>Fetches a record that apply has failed to read, while the apply worker waits. Thread-safe.</summary>
internal sealed class RecordSubstitutes(RecordFetcher fetcher, IWorkerHost host,
    ITimeSource time)
{
    /// <summary>The wait is limited, because the other groups of the apply worker wait too.</summary>
    private static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Reports the corruption, and returns another replica's copy of the record, or null.</summary>
    public byte[]? Fetch(GroupReplica replica, RecordCorruptException failure)
    {
        replica.ReportCorruption(failure);
        if (failure.Id is not { } id) return null;

        var (peers, end) = (fetcher.PeersOf(replica), time.Now + WaitMax);
        for (var roundsLeft = (int)(WaitMax / Pause); roundsLeft > 0 && time.Now < end; roundsLeft--)
        {
            foreach (var peer in peers.ToArray())
            {
                var reply = Ask(peer, replica.Group, id);
                if (reply?.Records is [var copy]) return copy.Record.ToByteArray();

                // A replica that has applied fewer entries may still write the record.
                if (reply?.AppliedIndex >= replica.Applied.Value) peers.Remove(peer);
            }

            if (peers.Count == 0) break;
            host.Wait(new TaskCompletionSource().Task, Pause);
        }

        return null;
    }

    private FetchedRecords? Ask(NodeId peer, GroupId group, RecordId id)
    {
        var reply = new TaskCompletionSource<FetchedRecords?>();
        fetcher.Fetch(peer, group, [id], reply.SetResult);
        return host.Wait(reply.Task, fetcher.Timeout) ? reply.Task.Result : null;
    }
}
