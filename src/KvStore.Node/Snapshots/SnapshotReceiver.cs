using KvStore.Node.Apply;
using KvStore.Node.Checkpoints;
using KvStore.Node.Consensus;
using KvStore.Node.Disk;
using KvStore.Node.Memory;
using KvStore.Node.Peer;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.Storage.Engine;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Snapshots;

/// <summary>
/// Takes RaftSnapshots into a new store beside the current one and switches to it. The order makes every crash safe:
/// (1) records are written to a directory that nothing names; (2) the apply worker stops applying; (3) the old store is
/// closed, the new one checkpointed together with its state, read back, and CURRENT switched: from here on a restart
/// begins with the snapshot, and since its state says <c>installed</c>, a log that ends behind it is discarded; (4) the
/// apply worker goes on with the new state; (5) the core is told, and with its next batch the WAL's log of the group is
/// reset. All of it happens on the background worker unless it says otherwise.
/// </summary>
internal sealed class SnapshotReceiver
{
    /// <summary>Longer than a sender waits for an answer.</summary>
    private static readonly TimeSpan AbandonAfter = TimeSpan.FromMinutes(6);
    /// <summary>A stream from another node has to wait until the present one has been silent for so long.</summary>
    private static readonly TimeSpan SilentAfter = TimeSpan.FromSeconds(3);

    /// <summary>Even the smallest records take this many times the memory that their index does.</summary>
    private const int RecordBytesPerIndexByte = 2;

    private readonly BackgroundWorker _background;
    private readonly ITransport _transport;
    private readonly ITimeSource _time;
    private readonly MaintenanceQueue _maintenance;
    private readonly Func<ReplicaApplier, SnapshotInstall> _beginInstall;
    private readonly DiskRoom _room;
    private readonly ILogger _logger;
    private readonly SortedDictionary<GroupId, (IncomingSnapshot Stream, GroupReplica Replica)> _streams = [];
    /// <summary>The streams that wait for their turn. They get no answer, so their senders repeat them.</summary>
    private readonly Dictionary<GroupId, ulong> _waiting = [];

    private enum Verdict { Taken, Refused, Held }

    /// <summary>Called when a group's old store has no user left.</summary>
    public Action<GroupId>? Replaced { get; init; }

    public required MemoryPressure Memory { get; init; }

    public SnapshotReceiver(BackgroundWorker background, ITransport transport, ITimeSource time,
        MaintenanceQueue maintenance, Func<ReplicaApplier, SnapshotInstall> beginInstall, DiskRoom room, ILogger logger)
    {
        (_background, _transport, _time, _maintenance, _beginInstall, _room, _logger) = (background, transport, time,
            maintenance, beginInstall, room, logger);
        background.AddTimer(Look);
    }

    public void Take(SnapshotChunk chunk, ReplicaApplier applier, NodeId from)
    {
        // It may have been removed since the chunk arrived, and its directory be another replica's.
        if (applier.Replica.StoppedReason is not null) return;
        var group = applier.Replica.Group;
        if (ChunkChecksum.Of(chunk) != chunk.Crc)
        {
            // The sender sends again what is not acknowledged.
            NodeLog.SnapshotRefused(_logger, group,
                $"chunk {chunk.Number} of stream {chunk.StreamId} fails its checksum");
            return;
        }
        var stream = _streams.TryGetValue(group, out var known) ? known.Stream : null;
        if (stream is { IsInstalling: true }) return;
        if (stream?.StreamId != chunk.StreamId)
        {
            // Not answered, a stream of a new leader is offered again and again, until this one has come to its end or
            // stands still.
            if (stream is not null
                && (stream.Node == from
                    ? stream.Term.Value > chunk.Term : _time.Now - stream.LastChunkAt < SilentAfter))
                return;
            if (!IsHeld(chunk, applier) && MustWaitForOthers(group, chunk)) return;
            stream = Begin(chunk, applier, from);
            if (stream is null)
            {
                // A leader that never heard of the installation, because the answer was lost or its follower started
                // anew, has to learn of it here: without writes it has no newer state to send.
                Acknowledge(chunk, from, chunk.Number, IsHeld(chunk, applier) ? Verdict.Held : Verdict.Refused);
                return;
            }
        }
        if (applier.Replica.Applied >= stream.Index)
        {
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, Verdict.Held);
            return;
        }
        if (!HasRoom(group, stream.BytesLeft))
        {
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, Verdict.Refused);
            return;
        }
        try
        {
            var isWhole = chunk.Number == stream.Expected && stream.Add(chunk, _time.Now);
            applier.Replica.Receiving = stream.Progress;
            if (stream.IsLogDue(_time.Now)) NodeLog.SnapshotArriving(_logger, group, stream.Index, stream.Progress);
            if (isWhole) Install(stream, applier);
            else Acknowledge(chunk, from, stream.Expected, Verdict.Taken);
        }
        catch (Exception refused) when (refused is InvalidDataException or RecordDamagedException)
        {
            NodeLog.SnapshotRefused(_logger, group, refused.Message);
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, Verdict.Refused);
        }
    }

    private IncomingSnapshot? Begin(SnapshotChunk chunk, ReplicaApplier applier, NodeId from)
    {
        var group = applier.Replica.Group;
        if (chunk.Number != 0 || chunk.State is null || IsHeld(chunk, applier)) return null;
        if (_streams.TryGetValue(group, out var before)) Drop(before.Stream, before.Replica);
        if (!HasRoom(group, (long)chunk.RecordBytes)) return null;
        var stream = new IncomingSnapshot(chunk, from, _beginInstall(applier), _time.Now);
        _streams.Add(group, (stream, applier.Replica));
        NodeLog.SnapshotArriving(_logger, group, stream.Index, stream.Progress);
        return stream;
    }

    /// <summary>
    /// Each new store has its own index beside the old one. If they might not fit together, the streams take turns,
    /// because each would otherwise be dropped before its end.
    /// </summary>
    private bool MustWaitForOthers(GroupId group, SnapshotChunk chunk)
    {
        if (chunk.Number > 0) return _waiting.TryGetValue(group, out var waiting) && waiting == chunk.StreamId;
        _waiting.Remove(group);
        var others = _streams.Where(each => each.Key != group).Select(each => each.Value.Stream)
            .Where(other => other.IsInstalling || _time.Now - other.LastChunkAt < SnapshotSender.StalledAfter).ToList();
        var recordBytes = (long)chunk.RecordBytes + others.Sum(other => other.BytesLeft);
        return group != GroupId.Meta && others.Count > 0 && recordBytes / RecordBytesPerIndexByte > Memory.FreeBytes
            && _waiting.TryAdd(group, chunk.StreamId);
    }

    /// <summary>The new store lies beside the old one until it is whole.</summary>
    private bool HasRoom(GroupId group, long bytes)
    {
        if (Memory.Level >= MemoryLevel.NearlyFull && group != GroupId.Meta)
        {
            NodeLog.SnapshotRefused(_logger, group, "the node is short of memory; raise its memory limit");
            return false;
        }
        if (_room.TryFit(bytes)) return true;
        NodeLog.SnapshotRefused(_logger, group,
            $"the snapshot needs {(bytes >> 20) + 1} MiB of free disk space in addition to DiskReserveMebibytes");
        return false;
    }

    /// <summary>False for a chunk that does not say which entry the snapshot is of.</summary>
    private static bool IsHeld(SnapshotChunk chunk, ReplicaApplier applier) =>
        chunk.State is { } state && new LogIndex(state.AppliedIndex) <= applier.Replica.Applied;

    private void Install(IncomingSnapshot stream, ReplicaApplier applier)
    {
        stream.IsInstalling = true;
        _maintenance.Install(applier, () => applier.Replica.ApplyWorker.Post(ApplyJob.Inspect(applier, Detach)));

        void Detach(ReplicaApplier detached)
        {
            if (detached.Replica.StoppedReason is not null || detached.Machine.Applied >= stream.Index)
            {
                // Stopped meanwhile, or entries came after all and went further than the snapshot.
                _background.Post(() => End(stream, detached, Verdict.Refused));
                return;
            }
            detached.Detach();
            _background.Post(() => Switch(stream, detached));
        }
    }

    private void Switch(IncomingSnapshot stream, ReplicaApplier applier)
    {
        applier.Store.Dispose();
        var state = stream.State;
        state.ReplicaId = applier.Replica.Id.Value;
        state.Installed = true;
        var store = stream.Commit();
        var machine = new GroupStateMachine(applier.Replica.Group, store, state);
        var metadata =
            new SnapshotMetadata(stream.Index, new Term(state.AppliedTerm),
                ConfigurationRecords.FromRecord(state.Configuration));
        var installed = new InstalledSnapshot(metadata, stream.From, stream.Term, state.GroupTimeUs);
        applier.Replica.ApplyWorker.Post(ApplyJob.Attach(applier, detached =>
        {
            detached.Attach(store, machine);
            Replaced?.Invoke(detached.Replica.Group);
            detached.Replica.Loop.Post(LoopInput.SnapshotInstalled(detached.Replica, installed));
        }));
        NodeLog.SnapshotInstalled(_logger, applier.Replica.Group, stream.Index);
        End(stream, applier, Verdict.Taken);
    }

    /// <summary>
    /// Background worker: what is on its way to a replica that was removed is of no use, and its directory goes.
    /// </summary>
    public void Forget(GroupId group)
    {
        if (_streams.TryGetValue(group, out var arriving)) Drop(arriving.Stream, arriving.Replica);
    }

    private void End(IncomingSnapshot stream, ReplicaApplier applier, Verdict verdict)
    {
        Drop(stream, applier.Replica);
        Acknowledge(stream.LastChunk, stream.Node, stream.Expected, verdict);
        _maintenance.Finished(null);
    }

    private void Drop(IncomingSnapshot stream, GroupReplica replica)
    {
        // A removal drops it while it waits for its turn to be installed.
        if (_streams.GetValueOrDefault(replica.Group).Stream != stream) return;
        _streams.Remove(replica.Group);
        replica.Receiving = null;
        stream.Dispose();
    }

    private void Acknowledge(SnapshotChunk chunk, NodeId to, ulong wanted, Verdict verdict)
    {
        var frame = new PeerFrame();
        frame.Acknowledgements.Add(new SnapshotAcknowledgement
        {
            GroupId = chunk.GroupId, From = chunk.To, To = chunk.From, StreamId = chunk.StreamId, Number = wanted,
            Failed = verdict != Verdict.Taken, Held = verdict == Verdict.Held,
            TakesMore = true,
        });
        _transport.Send(to, frame);
    }

    private MonotonicTime? Look(MonotonicTime now)
    {
        foreach (var (stream, replica) in _streams.Values.ToArray())
            if (!stream.IsInstalling && now - stream.LastChunkAt >= AbandonAfter) Drop(stream, replica);
        return _streams.Count == 0 ? null : now + AbandonAfter;
    }
}
