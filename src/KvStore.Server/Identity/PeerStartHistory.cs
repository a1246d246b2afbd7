using System.Collections.Concurrent;
using System.Globalization;
using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Identity;

/// <summary>
/// Remembers the latest start (run) of each other node, and the progress that the node has announced since. Those nodes
/// use this evidence to detect that their data directory was rolled back. The file PEER-RUNS is written in the
/// background, so after a crash the evidence may be a few seconds old, but it is never wrong. Thread-safe.
/// </summary>
internal sealed class PeerStartHistory : IDisposable
{
    private const string FileName = "PEER-RUNS";
    private const string FirstLine = "kvstore-peer-runs 1";
    private static readonly TimeSpan StoreInterval = TimeSpan.FromSeconds(5);

    private readonly IFileSystem _fileSystem;
    private readonly string _directory;
    private readonly ILogger _logger;
    private readonly ConcurrentDictionary<NodeId, PeerProgressAnnouncement> _seen = new();
    private readonly ITimer _timer;
    private readonly Lock _storing = new();
    // Guarded by _storing.
    private List<string> _stored;
    private bool _disposed;

    /// <exception cref="IOException">The disk has failed.</exception>
    public PeerStartHistory(IFileSystem fileSystem, string directory, ILogger logger)
    {
        (_fileSystem, _directory, _logger) = (fileSystem, directory, logger);
        Load();
        _stored = Lines();
        _timer = Ambient.Time.CreateTimer(_ => Store(), null, StoreInterval, StoreInterval);
    }

    /// <summary>The newest state of a node that this node has seen, or null.</summary>
    public RunProgress? Find(NodeId node) => _seen.TryGetValue(node, out var seen) ? seen.ToProgress() : null;

    /// <summary>
    /// Replaces the recorded progress of another node when the first frame of its connection arrives. The old record is
    /// no longer needed then: a node sends frames only after it has compared that record with its data directory, and
    /// has stored whether it was rolled back.
    /// </summary>
    public PeerProgressAnnouncement Begin(Hello hello, PeerFrame first)
    {
        var (node, run) =
            (new NodeId(hello.NodeId), new PeerProgressAnnouncement(hello.Incarnation, hello.Run, hello.ProcessId));
        run.Advance(first.WalBatch, first.LastReplicaId);
        // A tunnel and the direct connection share one record, because either may outlive the other.
        if (_seen.TryGetValue(node, out var shared) && shared.Process == run.Process
            && shared.Incarnation == run.Incarnation && shared.WalBatch <= first.WalBatch)
        {
            shared.Advance(first.WalBatch, first.LastReplicaId);
            return shared;
        }
        // Keep the highest replica id seen so far, because a process on a rolled-back directory does not know all
        // replicas that its predecessor had.
        if (_seen.TryGetValue(node, out var previous) && previous.Incarnation == run.Incarnation)
            run.Advance(0, previous.LastReplica);
        _seen[node] = run;
        if (previous?.Process != run.Process) ThreadPool.QueueUserWorkItem(_ => Store());
        return run;
    }

    public void Dispose()
    {
        _timer.Dispose();
        lock (_storing)
        {
            Store();
            _disposed = true;
        }
    }

    private void Load()
    {
        if (DurableFile.Read(_fileSystem, $"{_directory}/{FileName}") is not { } content) return;
        try
        {
            foreach (var line in ChecksummedText.Decode(FirstLine, content))
            {
                if (line is not [var node, var incarnation, var run, var process, var batch, var replica])
                    throw new InvalidDataException("expected six fields per line");
                var seen = new PeerProgressAnnouncement(
                    ByteString.CopyFrom(Convert.FromHexString(incarnation)), Number(run), Number(process));
                seen.Advance(Number(batch), Number(replica));
                _seen[new NodeId(Number(node))] = seen;
            }
        }
        catch (Exception corruption) when (corruption is InvalidDataException or FormatException or OverflowException)
        {
            IdentityLogMessages.Ignored(_logger, FileName, corruption.Message);
        }
    }

    private void Store()
    {
        lock (_storing)
        {
            var lines = Lines();
            if (_disposed || lines.SequenceEqual(_stored)) return;
            try
            {
                DurableFile.Write(_fileSystem, _directory, FileName, ChecksummedText.Encode(FirstLine, lines));
                _stored = lines;
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                // The evidence stays in memory, and the next interval writes the whole file again.
                IdentityLogMessages.NotStored(_logger, FileName, failure.Message);
            }
        }
    }

    private List<string> Lines() =>
        [.. _seen.ToArray().OrderBy(pair => pair.Key).Select(pair => Line(pair.Key, pair.Value.ToProgress()))];

    private static string Line(NodeId node, RunProgress seen) =>
        $"{node} {Convert.ToHexStringLower(seen.Incarnation.Span)} {seen.Run} {seen.ProcessId} {seen.WalBatch} "
        + $"{seen.LastReplicaId}";

    private static ulong Number(string text) => ulong.Parse(text, CultureInfo.InvariantCulture);
}
