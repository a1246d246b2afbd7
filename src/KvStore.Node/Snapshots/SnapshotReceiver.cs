using System.Collections.Concurrent;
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
/// Receives a Raft snapshot into a new store beside the current store, and then switches to it. Everything runs on the
/// background worker unless stated otherwise.
/// </summary>
/// <remarks>
/// The order of the steps makes a crash safe at any point:
/// <list type="number">
/// <item>The records are written to a directory that nothing refers to yet.</item>
/// <item>The apply worker stops applying entries.</item>
/// <item>The old store is closed. The new store is checkpointed with its state and read back, and CURRENT is switched
/// to it. From now on, a restart begins with the snapshot. The state is marked <c>installed</c>, so the restart
/// discards a log that ends before the snapshot.</item>
/// <item>The apply worker resumes with the new state.</item>
/// <item>The Raft core is informed, and its next batch resets the group's log in the WAL.</item>
/// </list>
/// </remarks>
internal sealed class SnapshotReceiver
{
    /// <summary>
    /// An idle stream is dropped after this time, which is longer than a sender waits for an acknowledgement.
    /// </summary>
    private static readonly TimeSpan AbandonAfter = TimeSpan.FromMinutes(6);
    /// <summary>A stream from another node must wait until the current stream has been idle for this long.</summary>
    private static readonly TimeSpan SilentAfter = TimeSpan.FromSeconds(3);

    /// <summary>The pause after a refusal for lack of memory. It doubles with each further refusal.</summary>
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1), PauseMax = TimeSpan.FromMinutes(1);

    /// <summary>The minimum ratio of record bytes to index memory, which holds even for the smallest records.</summary>
    private const int RecordBytesPerIndexByte = 2;
    private const int LargeStateBytes = 8 << 20;

    private readonly BackgroundWorker _background;
    private readonly ITransport _transport;
    private readonly ITimeSource _time;
    private readonly MaintenanceQueue _maintenance;
    private readonly Func<ReplicaApplier, SnapshotInstall> _beginInstall;
    private readonly DiskSpaceGuard _room;
    private readonly ILogger _logger;
    private readonly SortedDictionary<GroupId, (IncomingSnapshot Stream, GroupReplica Replica)> _streams = [];
    /// <summary>
    /// The streams that wait for other streams to finish. They are not acknowledged, so their senders repeat them.
    /// </summary>
    private readonly Dictionary<GroupId, ulong> _waiting = [];
    /// <summary>
    /// The groups whose last snapshot did not fit into memory. Their next stream waits, because each attempt copies
    /// records and can make the node refuse writes.
    /// </summary>
    private readonly Dictionary<GroupId, (MonotonicTime Until, TimeSpan Length)> _pauses = [];
    /// <summary>The committed stores that an apply worker has not taken over yet.</summary>
    private readonly ConcurrentDictionary<GroupId, GroupStore> _unattached = [];

    private enum ChunkOutcome { Taken, Refused, Held }

    /// <summary>Called when a group's old store is no longer in use.</summary>
    public Action<GroupId>? Replaced { get; init; }

    public required MemoryPressure Memory { get; init; }

    /// <summary>The worker that loads installed snapshots, so that checkpoints do not wait for that.</summary>
    public required Lazy<BackgroundWorker> Loader { get; init; }

    public SnapshotReceiver(BackgroundWorker background, ITransport transport, ITimeSource time,
        MaintenanceQueue maintenance, Func<ReplicaApplier, SnapshotInstall> beginInstall, DiskSpaceGuard room,
        ILogger logger)
    {
        (_background, _transport, _time, _maintenance, _beginInstall, _room, _logger) = (background, transport, time,
            maintenance, beginInstall, room, logger);
        background.AddTimer(DropAbandonedStreams);
    }

    public void Take(SnapshotChunk chunk, ReplicaApplier applier, NodeId from)
    {
        // The replica may have been removed since the chunk arrived, and its directory may now belong to another
        // replica.
        if (applier.Replica.StoppedReason is not null) return;
        var group = applier.Replica.Group;
        if (ChunkChecksum.Of(chunk) != chunk.Crc)
        {
            // Drop the corrupt chunk without acknowledging it, so that the sender sends it again.
            NodeLogMessages.SnapshotRefused(_logger, group,
                $"chunk {chunk.Number} of stream {chunk.StreamId} fails its checksum");
            return;
        }
        var stream = _streams.TryGetValue(group, out var known) ? known.Stream : null;
        if (stream is { IsInstalling: true }) return;
        if (stream?.StreamId != chunk.StreamId)
        {
            // Ignore a new stream while the current stream is still in use. A new leader gets no acknowledgement, so it
            // keeps offering its stream until the current stream has finished or stalled.
            if (stream is not null
                && (stream.Node == from
                    ? stream.Term.Value > chunk.Term : _time.Now - stream.LastChunkAt < SilentAfter))
                return;
            if (!IsHeld(chunk, applier) && (IsPaused(group) || MustWaitForOthers(group, chunk))) return;
            stream = Begin(chunk, applier, from);
            if (stream is null)
            {
                // Tell the leader whether this replica already has the snapshot. The leader may not know that, because
                // the acknowledgement was lost or this node restarted. In a group without writes, it would otherwise
                // keep sending the same snapshot.
                Acknowledge(chunk, from, chunk.Number, IsHeld(chunk, applier)
                    ? ChunkOutcome.Held : ChunkOutcome.Refused);
                return;
            }
        }
        if (applier.Replica.Applied >= stream.Index)
        {
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, ChunkOutcome.Held);
            return;
        }
        if (!HasRoom(applier.Replica, stream, stream.BytesLeft))
        {
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, ChunkOutcome.Refused);
            return;
        }
        try
        {
            var isWhole = chunk.Number == stream.Expected && stream.Add(chunk, _time.Now);
            applier.Replica.Receiving = stream.Progress;
            if (stream.IsLogDue(_time.Now))
                NodeLogMessages.SnapshotArriving(_logger, group, stream.Index, stream.Progress);
            if ((isWhole || chunk.State is not null)
                && !HasMemory(applier.Replica, stream, stream.InstallBytes(applier.Replica.Machine), stream.CopyBytes))
            {
                Drop(stream, applier.Replica);
                Acknowledge(chunk, from, stream.Expected, ChunkOutcome.Refused);
            }
            else if (isWhole) Install(stream, applier);
            else Acknowledge(chunk, from, stream.Expected, ChunkOutcome.Taken);
        }
        catch (Exception refused) when (refused is InvalidDataException or RecordCorruptException)
        {
            NodeLogMessages.SnapshotRefused(_logger, group, refused.Message);
            Drop(stream, applier.Replica);
            Acknowledge(chunk, from, stream.Expected, ChunkOutcome.Refused);
        }
    }

    private IncomingSnapshot? Begin(SnapshotChunk chunk, ReplicaApplier applier, NodeId from)
    {
        var group = applier.Replica.Group;
        if (chunk.Number != 0 || chunk.State is null || IsHeld(chunk, applier)) return null;
        if (_streams.TryGetValue(group, out var before)) Drop(before.Stream, before.Replica);
        if (!HasRoom(applier.Replica, stream: null, (long)chunk.RecordBytes)) return null;
        var stream = new IncomingSnapshot(chunk, from, _beginInstall(applier), _time.Now);
        _streams.Add(group, (stream, applier.Replica));
        NodeLogMessages.SnapshotArriving(_logger, group, stream.Index, stream.Progress);
        return stream;
    }

    /// <summary>
    /// Whether the stream must wait for other incoming streams. Each new store has its own index in addition to the old
    /// store's. If the indexes might not fit into memory together, the streams run one at a time, because each would
    /// otherwise be dropped before it completes.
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

    /// <summary>Checks memory and disk space. The new store exists beside the old store until it is complete.</summary>
    private bool HasRoom(GroupReplica replica, IncomingSnapshot? stream, long bytes)
    {
        if (!HasMemory(replica, stream, bytes: 0, copyBytes: 0)) return false;
        if (_room.TryFit(bytes)) return true;
        NodeLogMessages.SnapshotRefused(_logger, replica.Group,
            $"the snapshot needs {(bytes >> 20) + 1} MiB of free disk space in addition to DiskReserveMebibytes");
        return false;
    }

    private bool HasMemory(GroupReplica replica, IncomingSnapshot? stream, long bytes, long copyBytes)
    {
        var group = replica.Group;
        // Snapshots are normally refused from the memory level NearlyFull on. A leader accepts locks and leases up to
        // the level Full, however, so a node that has or is receiving many of them accepts snapshots up to Full too.
        // This applies to all its groups, so that the result does not depend on the order in which snapshots arrive.
        var refusedFrom = Math.Max(Memory.StateBytes, stream?.StateBytes ?? 0) >= LargeStateBytes
            ? MemoryLevel.Full : MemoryLevel.NearlyFull;
        if (group == GroupId.Meta
            || (Memory.Level < refusedFrom && Memory.HasRoomFor(bytes) && Memory.HasRoomToCopy(copyBytes)))
            return true;
        NodeLogMessages.SnapshotRefused(_logger, group, "the node is short of memory; raise its memory limit");
        var pause = TimeSpan.FromTicks(
            Math.Clamp(2 * _pauses.GetValueOrDefault(group).Length.Ticks, PauseMin.Ticks, PauseMax.Ticks));
        _pauses[group] = (_time.Now + pause, pause);
        replica.ReportLackOfMemory();
        return false;
    }

    private bool IsPaused(GroupId group) => _pauses.TryGetValue(group, out var pause) && _time.Now < pause.Until;

    /// <summary>
    /// Whether the replica has already applied the snapshot's index. Returns false for a chunk that does not include
    /// the index.
    /// </summary>
    private static bool IsHeld(SnapshotChunk chunk, ReplicaApplier applier) =>
        chunk.State is { } state && new LogIndex(state.AppliedIndex) <= applier.Replica.Applied;

    private void Install(IncomingSnapshot stream, ReplicaApplier applier)
    {
        stream.IsInstalling = true;
        _pauses.Remove(applier.Replica.Group);
        _maintenance.Install(applier, () => applier.Replica.ApplyWorker.Post(ApplyJob.Inspect(applier, Detach)));

        void Detach(ReplicaApplier detached)
        {
            if (detached.Replica.StoppedReason is not null || detached.Machine.Applied >= stream.Index)
            {
                // Refuse the snapshot, because in the meantime the replica has stopped or has reached its index through
                // the log.
                _background.Post(() => End(stream, detached, ChunkOutcome.Refused));
                return;
            }
            detached.Detach();
            _background.Post(() => Switch(stream, detached));
        }
    }

    private void Switch(IncomingSnapshot stream, ReplicaApplier applier)
    {
        applier.Store.Dispose();
        stream.State.ReplicaId = applier.Replica.Id.Value;
        stream.State.Installed = true;
        var store = _unattached[applier.Replica.Group] = stream.Commit();
        Loader.Value.Post(() =>
        {
            // If keys have leases or TTLs, creating the state machine scans all keys.
            var machine = new GroupStateMachine(applier.Replica.Group, store, stream.State);
            _background.Post(() => Attach(stream, applier, store, machine));
        });
    }

    private void Attach(IncomingSnapshot stream, ReplicaApplier applier, GroupStore store, GroupStateMachine machine)
    {
        var state = stream.State;
        var metadata =
            new SnapshotMetadata(stream.Index, new Term(state.AppliedTerm),
                ConfigurationCodec.FromRecord(state.Configuration));
        var installed = new InstalledSnapshot(metadata, stream.From, stream.Term, state.GroupTimeUs);
        applier.Replica.ApplyWorker.Post(ApplyJob.Attach(applier, detached =>
        {
            detached.Attach(store, machine);
            _unattached.TryRemove(detached.Replica.Group, out _);
            Replaced?.Invoke(detached.Replica.Group);
            detached.Replica.Loop.Post(LoopInput.SnapshotInstalled(detached.Replica, installed));
        }));
        NodeLogMessages.SnapshotInstalled(_logger, applier.Replica.Group, stream.Index);
        End(stream, applier, ChunkOutcome.Taken);
    }

    /// <summary>
    /// Drops the incoming snapshot of a removed replica and deletes its directory. Call it on the background worker.
    /// </summary>
    public void Forget(GroupId group)
    {
        if (_unattached.TryRemove(group, out var store)) store.Dispose();
        if (_streams.TryGetValue(group, out var arriving)) Drop(arriving.Stream, arriving.Replica);
    }

    /// <summary>Closes the stores that no replica owns yet. Call it only after the workers have stopped.</summary>
    public void DisposeStores()
    {
        foreach (var store in _streams.Values.Select(each => each.Stream.Store).Union(_unattached.Values))
            store.Dispose();
    }

    private void End(IncomingSnapshot stream, ReplicaApplier applier, ChunkOutcome verdict)
    {
        Drop(stream, applier.Replica);
        Acknowledge(stream.LastChunk, stream.Node, stream.Expected, verdict);
        _maintenance.Finished(applier);
    }

    private void Drop(IncomingSnapshot stream, GroupReplica replica)
    {
        // Do nothing if the stream is gone. Removing the replica may have dropped it while it was queued for
        // installation.
        if (_streams.GetValueOrDefault(replica.Group).Stream != stream) return;
        _streams.Remove(replica.Group);
        replica.Receiving = null;
        stream.Dispose();
    }

    private void Acknowledge(SnapshotChunk chunk, NodeId to, ulong wanted, ChunkOutcome verdict)
    {
        var frame = new PeerFrame();
        frame.Acknowledgements.Add(new SnapshotAcknowledgement
        {
            GroupId = chunk.GroupId, From = chunk.To, To = chunk.From, StreamId = chunk.StreamId, Number = wanted,
            Failed = verdict != ChunkOutcome.Taken, Held = verdict == ChunkOutcome.Held,
            TakesMore = true,
        });
        _transport.Send(to, frame);
    }

    private MonotonicTime? DropAbandonedStreams(MonotonicTime now)
    {
        foreach (var (stream, replica) in _streams.Values.ToArray())
            if (!stream.IsInstalling && now - stream.LastChunkAt >= AbandonAfter) Drop(stream, replica);
        return _streams.Count == 0 ? null : now + AbandonAfter;
    }
}
