using KvStore.Node;
using KvStore.Node.Peer;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Server.Identity;
using KvStore.Server.Peers;
using KvStore.Server.Time;
using KvStore.Server.Workers;
using KvStore.Simulation.MemoryStorage;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Transport;

public sealed class CloneAdmissionTests
{
    private const string Data = "/data";
    private const ulong First = 11, Original = 21, Clone = 31;
    private static readonly NodeId Third = new(3);

    [Fact]
    public async Task A_clone_that_reaches_a_restarted_node_first_does_not_displace_the_original()
    {
        var cloneArrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var restarted = new End(1, "c")
        {
            Refuse = (_, _) =>
            {
                cloneArrived.TrySetResult();
                return null;
            },
        };
        using End original = new(3, "c"), clone = new(3, "c"), unused = new(1, "c");
        var disk = new MemoryFileSystem();
        using var node = Open(disk, unused);
        // Simulate what node 1 had recorded before its restart: node 3 was in its second run (its second start on the
        // data directory), and that run had the process id Original.
        DurableFile.Write(
            disk, Data, "PEER-RUNS", ChecksummedText.Encode("kvstore-peer-runs 1", [$"3 03 2 {Original} 5 9"]));
        using var copies = new CopyDetection(node, disk, Data, failure => throw failure, NullLogger.Instance);
        (restarted.Transport.Copies, restarted.Transport.OriginalConnectTimeout) = (copies, Patiently.Limit);
        restarted.Start([]);

        Dial(clone, Clone, restarted);
        await cloneArrived.Task.WaitAsync(Patiently.Limit);
        Dial(original, Original, restarted);

        await Patiently.UntilAsync(() => restarted.Transport.Processes.Duplicates > 0, "one process is refused");
        Assert.True(restarted.Transport.Processes.HasOther(Third, Clone));
    }

    /// <summary>
    /// Connects to node 1 as the second run of node 3, with the given process id. The original and the clone both
    /// started from the data directory that the first run left behind, so their handshakes list the same first run.
    /// </summary>
    private static void Dial(End from, ulong process, End to)
    {
        var identity = new PeerIdentity("c"u8.ToArray(), Third, new byte[] { 3 }, from.EndPoint.ToString());
        from.Transport.Start(identity, (_, _) => null, hello =>
        {
            (hello.ProcessId, hello.Run) = (process, 2);
            hello.RecentRuns.Add(new RunStart { ProcessId = First });
            hello.RecentRuns.Add(new RunStart { ProcessId = process, WalBatch = 3 });
        });
        from.Transport.SetPeers(
            new Dictionary<NodeId, IReadOnlyList<string>> { [new NodeId(1)] = [to.EndPoint.ToString()] });
    }

    /// <summary>
    /// Opens a node without starting it. <c>CopyDetection</c> needs only the node's identity and its log.
    /// </summary>
    private static KvNode Open(MemoryFileSystem disk, End end)
    {
        var (id, time) = (new NodeId(1), new BootTimeSource());
        return KvNode.Open(
            new NodeOptions
            {
                Id = id, DataDirectory = Data, Token = "t", Founders = [new InitialNode(id, "node:7101", "node:7201")],
                WalSegmentBytes = 1 << 20, DiskReserveBytes = 1 << 20,
            },
            new NodeServices(disk, new MemoryRecordStoreFactory(disk), time, end.Transport, new ThreadWorkerHost(time),
                NullLoggerFactory.Instance, Seed: 1));
    }
}
