using System.Globalization;
using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Identity;

/// <summary>
/// The runs of a data directory, kept in the file RUNS. A run lasts from one start of the node to the next. This
/// history reveals a directory that was restored from an older copy: it lacks a run that another node has seen, or its
/// write-ahead log (WAL) ends before a batch that the other node has seen. A crash cannot look like that, because a
/// node announces only runs and batches that are durable.
/// </summary>
internal sealed class NodeStartHistory
{
    private const string FileName = "RUNS";
    private const string FirstLine = "kvstore-runs 1";
    private const int RunsKept = 1000;
    /// <summary>
    /// The number of recent runs that a handshake lists. The limit keeps the handshake below 790 bytes. The length
    /// field of a handshake of 790 bytes or more could be mistaken for the first bytes of a TLS connection.
    /// </summary>
    private const int RunsAnnounced = 8;

    /// <summary>Consecutive runs. The last one is the current run.</summary>
    private readonly List<Run> _runs;

    private NodeStartHistory(List<Run> runs, ulong number) => (_runs, Number) = (runs, number);

    /// <summary>The number of the current run, or 0 if the disk was too full to record it.</summary>
    public ulong Number { get; }

    /// <summary>Records a new run, and returns when it is durable.</summary>
    /// <param name="fileSystem">The file system of the directory.</param>
    /// <param name="directory">The data directory.</param>
    /// <param name="process">The random id of the new run.</param>
    /// <param name="recoveredBatch">The newest batch that the start found in the WAL.</param>
    /// <param name="logger">Receives problems that do not prevent the start.</param>
    /// <exception cref="IOException">The disk has failed.</exception>
    public static NodeStartHistory Begin(
        IFileSystem fileSystem, string directory, ulong process, ulong recoveredBatch, ILogger logger)
    {
        List<Run> runs = [.. Read(fileSystem, directory, logger).TakeLast(RunsKept - 1)];
        runs.Add(new Run(runs.Count == 0 ? 1 : runs[^1].Number + 1, process, recoveredBatch));
        try
        {
            DurableFile.Write(fileSystem, directory, FileName,
                ChecksummedText.Encode(FirstLine, runs.Select(run => $"{run.Number} {run.Process} {run.StartBatch}")));
            return new NodeStartHistory(runs, runs[^1].Number);
        }
        catch (DiskFullException full)
        {
            // Start without recording the run, because a node with a full disk can still serve reads. The other nodes
            // keep their record of the previous run.
            IdentityLogMessages.NotStored(logger, FileName, full.Message);
            return new NodeStartHistory(runs, 0);
        }
    }

    /// <summary>The recent runs that another node has announced, or null if it has announced none.</summary>
    public static NodeStartHistory? AnnouncedIn(Hello hello)
    {
        var count = (ulong)hello.RecentRuns.Count;
        if (count == 0 || count > hello.Run) return null;
        var first = hello.Run - count + 1;
        var runs = hello.RecentRuns.Select((run, i) => new Run(first + (ulong)i, run.ProcessId, run.WalBatch));
        return new NodeStartHistory([.. runs], hello.Run);
    }

    /// <summary>Adds the current run and its recent predecessors to a handshake.</summary>
    public void Announce(Hello hello)
    {
        hello.Run = Number;
        hello.RecentRuns.AddRange(_runs.TakeLast(RunsAnnounced)
            .Select(run => new RunStart { ProcessId = run.Process, WalBatch = run.StartBatch }));
    }

    /// <summary>Describes the state that another node has seen but this directory lacks, or returns null.</summary>
    /// <param name="seen">The newest state of this node that the other node has seen.</param>
    /// <param name="syncedBatch">The newest batch in the WAL now.</param>
    public string? FindMissing(RunProgress seen, ulong syncedBatch)
    {
        if (seen.Run < _runs[0].Number) return null;
        var index = _runs.FindIndex(run => run.Number == seen.Run && run.Process == seen.ProcessId);
        if (index < 0) return $"a start of this node (number {seen.Run}) that the directory has no record of";
        var reached = index + 1 < _runs.Count ? _runs[index + 1].StartBatch : syncedBatch;
        return seen.WalBatch > reached
            ? $"batch {seen.WalBatch} of this node's write-ahead log, which ended at batch {reached}" : null;
    }

    /// <summary>
    /// Reads the stored runs. A corrupt file counts as empty, which causes the node to be rebuilt if another node
    /// remembers one of its runs.
    /// </summary>
    private static List<Run> Read(IFileSystem fileSystem, string directory, ILogger logger)
    {
        if (DurableFile.Read(fileSystem, $"{directory}/{FileName}") is not { } content) return [];
        try
        {
            return [.. ChecksummedText.Decode(FirstLine, content).Select(Parse)];
        }
        catch (Exception corruption) when (corruption is InvalidDataException or FormatException or OverflowException)
        {
            IdentityLogMessages.Ignored(logger, FileName, corruption.Message);
            return [];
        }
    }

    private static Run Parse(string[] line) =>
        Array.ConvertAll(line, word => ulong.Parse(word, CultureInfo.InvariantCulture))
            is [var number, var process, var batch]
            ? new Run(number, process, batch) : throw new InvalidDataException("expected three numbers per line");

    private readonly record struct Run(ulong Number, ulong Process, ulong StartBatch);
}
