using System.Security.Cryptography;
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
    private readonly RunHistory _history;
    private readonly PeerRuns _peers;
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
            _history = RunHistory.Begin(fileSystem, directory, ProcessId, node.WalBatches.Recovered, logger);
            _peers = new PeerRuns(fileSystem, directory, logger);
        }
        catch (IOException failure)
        {
            throw new NodeStartException($"the data directory {directory} cannot be used: {failure.Message}", failure);
        }
    }

    /// <summary>Distinguishes this process from others that use the same identity. It is never 0.</summary>
    public ulong ProcessId { get; } = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong))) | 1;

    /// <summary>The newest durable batch of this node's write-ahead log.</summary>
    public ulong WalBatch => _node.WalBatches.Synced;

    /// <summary>Adds this node's run and its evidence about the other node to a handshake.</summary>
    public void Describe(Hello hello)
    {
        (hello.ProcessId, hello.Run) = (ProcessId, _history.Number);
        hello.LastSeen = _peers.Find(new NodeId(hello.ToNodeId));
    }

    /// <summary>Acts on what another node of this cluster reports about this node.</summary>
    /// <exception cref="IOException">A finding could not be stored, so the connection must not be used.</exception>
    public void Examine(Hello hello)
    {
        if (hello.IsDuplicate)
        {
            StopAsDuplicate(hello);
        }
        else if (hello.LastSeen is { } seen && seen.Incarnation.Span.SequenceEqual(_node.Identity.Incarnation.Span)
            && _history.FindMissing(seen, WalBatch) is { } missing)
        {
            _node.Outdated.ReportRollback(new ReplicaId(seen.LastReplicaId), $"node {hello.NodeId} has seen {missing}");
        }
    }

    /// <summary>Adds this node's progress to an outgoing frame.</summary>
    public void Stamp(PeerFrame frame)
    {
        frame.WalBatch = WalBatch;
        frame.LastReplicaId = _node.Map?.LastReplica.Value ?? 0;
    }

    /// <summary>Records the progress in an incoming frame.</summary>
    /// <param name="hello">The handshake of the connection.</param>
    /// <param name="frame">The frame.</param>
    /// <param name="run">The state of the connection, which is null before its first frame.</param>
    public void Observe(Hello hello, PeerFrame frame, ref SeenRun? run)
    {
        if (run is not null) run.Advance(frame.WalBatch, frame.LastReplicaId);
        else if (hello.Run != 0) run = _peers.Begin(hello, frame);
    }

    public void Dispose() => _peers.Dispose();

    /// <summary>
    /// The directory is marked first: a supervisor may restart this process while the original is unreachable.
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
