using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Raft;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Identity;

/// <summary>
/// Detects that this node runs on a copy of its data directory, and gives the other nodes the evidence to do the same
/// (docs/internals/formats/peer.md). Every frame announces the sender's progress. Every handshake returns the newest
/// progress that was seen, and the node compares it with its own history before it exchanges any Raft message.
/// </summary>
internal sealed class CopyDetection : IDisposable
{
    private readonly KvNode _node;
    private readonly string _directory;
    private readonly NodeStartHistory _history;
    private readonly PeerStartHistory _peers;
    private readonly Action<Exception> _stop;

    /// <param name="node">The opened node.</param>
    /// <param name="fileSystem">The file system of the directory.</param>
    /// <param name="directory">The node's data directory.</param>
    /// <param name="stop">Stops the process with a reason.</param>
    /// <param name="logger">Receives problems with the files.</param>
    /// <exception cref="NodeStartException">The start cannot be recorded.</exception>
    public CopyDetection(KvNode node, IFileSystem fileSystem, string directory, Action<Exception> stop, ILogger logger)
    {
        (_node, _directory, _stop) = (node, directory, stop);
        try
        {
            _history = NodeStartHistory.Begin(fileSystem, directory, ProcessId, node.WalBatches.Recovered, logger);
            _peers = new PeerStartHistory(fileSystem, directory, logger);
        }
        catch (IOException failure)
        {
            throw new NodeStartException($"the data directory {directory} cannot be used: {failure.Message}", failure);
        }
    }

    /// <summary>Distinguishes this process from others that use the same identity. It is never 0.</summary>
    public ulong ProcessId { get; } = Ambient.NewId() | 1;

    /// <summary>The newest durable batch of this node's write-ahead log.</summary>
    public ulong WalBatch => _node.WalBatches.Synced;

    /// <summary>
    /// Adds two things to a handshake: this node's current run (the period since its last start), and the newest
    /// progress that it has seen from the other node.
    /// </summary>
    public void Describe(Hello hello)
    {
        hello.ProcessId = ProcessId;
        _history.Announce(hello);
        (hello.OutdatedReplicaId, hello.IsRebuilt) = (_node.Outdated.Last.Value, _node.Outdated.IsRebuilt);
        hello.LastSeen = _peers.Find(new NodeId(hello.ToNodeId));
    }

    /// <summary>
    /// Whether the sender is a new process that runs on an outdated copy of its data directory. This is the case if it
    /// lacks a state that this node has seen, or if another node has already found it to be outdated and it has not
    /// been rebuilt since.
    /// </summary>
    public bool IsFromCopy(Hello hello)
    {
        if (_peers.Find(new NodeId(hello.NodeId)) is not { } seen || seen.Incarnation != hello.Incarnation
            || seen.ProcessId == hello.ProcessId)
            return false;
        if (hello.OutdatedReplicaId > 0 && !hello.IsRebuilt) return true;
        return seen.LastReplicaId > hello.OutdatedReplicaId
            && NodeStartHistory.AnnouncedIn(hello)?.FindMissing(seen, ulong.MaxValue) is not null;
    }

    /// <summary>
    /// Returns the reason for refusing a connection if the data directories of both nodes look outdated to the other
    /// node, and otherwise null. Restoring one node from an old copy cannot cause this. It happens when a copy of the
    /// whole cluster has run separately. Neither node can tell which cluster is the original, so neither stops its
    /// replicas.
    /// </summary>
    public string? FindDivergence(Hello hello) =>
        !hello.IsDuplicate && FindRollback(hello) is not null
        && hello.LastSeen.LastReplicaId > _node.Outdated.Last.Value && IsFromCopy(hello)
            ? $"node {hello.NodeId} belongs to a copy of this cluster that has diverged from it. Stop the copy "
                + "(docs/operating/copies.md)"
            : null;

    /// <summary>Handles the evidence that another node of this cluster reports about this node.</summary>
    /// <exception cref="IOException">A finding could not be stored, so the connection must not be used.</exception>
    public void Examine(Hello hello)
    {
        if (hello.IsDuplicate)
        {
            StopAsDuplicate(hello);
        }
        else if (FindRollback(hello) is { } missing)
        {
            _node.Outdated.ReportRollback(
                new ReplicaId(hello.LastSeen.LastReplicaId), $"node {hello.NodeId} has seen {missing}");
        }
    }

    /// <summary>Adds this node's progress to an outgoing frame.</summary>
    public void Stamp(PeerFrame frame)
    {
        frame.WalBatch = WalBatch;
        frame.LastReplicaId = _node.Map?.LastReplica.Value ?? 0;
    }

    /// <summary>
    /// Records the sender's progress from an incoming frame. The progress of a sender that runs on an outdated copy of
    /// its data directory is ignored until that sender has been rebuilt. Otherwise a clone that restarts while the
    /// original node is unreachable could be recorded as the newest state, and the original would then appear to have
    /// been rolled back.
    /// </summary>
    /// <param name="hello">The handshake of the connection.</param>
    /// <param name="frame">The frame.</param>
    /// <param name="run">The state of the connection, which is null before its first frame.</param>
    public void Observe(Hello hello, PeerFrame frame, ref PeerProgressAnnouncement? run)
    {
        if (run is not null) run.Advance(frame.WalBatch, frame.LastReplicaId);
        else if (hello.Run != 0 && (hello.OutdatedReplicaId == 0 || frame.LastReplicaId > hello.OutdatedReplicaId))
            run = _peers.Begin(hello, frame);
    }

    public void Dispose() => _peers.Dispose();

    /// <summary>
    /// Describes the state of this node that the sender has seen but the data directory lacks, or returns null.
    /// </summary>
    private string? FindRollback(Hello hello) =>
        hello.LastSeen is { } seen && seen.Incarnation.Span.SequenceEqual(_node.Identity.Incarnation.Span)
            ? _history.FindMissing(seen, WalBatch) : null;

    /// <summary>
    /// Marks the data directory as a duplicate and then stops the process. The mark is needed because a supervisor may
    /// restart this process while the original node is unreachable.
    /// </summary>
    private void StopAsDuplicate(Hello answer)
    {
        try
        {
            _node.Outdated.ReportDuplicate();
        }
        finally
        {
            _stop(new NodeStartException(
                $"node {answer.NodeId} refused this process: {answer.Refusal}. The data directory {_directory} is a "
                + "copy of that node's directory and must not be started beside it (docs/operating/copies.md)"));
        }
    }
}
