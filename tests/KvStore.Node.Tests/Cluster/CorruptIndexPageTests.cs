using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Tests.Cluster;

/// <summary>The index pages of a group's only replica are corrupt, but its records are intact.</summary>
public sealed class CorruptIndexPageTests : IDisposable
{
    private const int Keys = 200;

    private readonly VirtualCluster _cluster = new(seed: 1, nodes: 1)
    {
        PagesIndex = true,
        Configure = options => options with
        {
            ReplicasPerGroup = 1, CheckpointLogBytes = 1000, HistoryRevisionsKept = 10,
        },
    };

    public CorruptIndexPageTests()
    {
        Machine.Start();
        _cluster.WaitUntilReady();
    }

    private VirtualNode Machine => _cluster.Nodes[0];
    private GroupId Group => _cluster.RangeOf(KeyOf(0)).Group;

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void A_write_fails_the_node_before_the_log_can_be_discarded()
    {
        Fill();
        CorruptPages(Group);

        // Write until a put, or the log garbage collection that follows it, reads a corrupt page that is not cached.
        var range = _cluster.RangeOf(KeyOf(0));
        for (var key = 0; key < Keys && Machine.Node.Failure is null; key++)
        {
            _ = _cluster.Propose(Machine, range, TestBatch.Put(KeyOf(key), "1"));
            _cluster.RunFor(TimeSpan.FromMilliseconds(50));
        }

        Assert.IsType<RecordCorruptException>(Machine.Node.Failure);
        Machine.Kill();
        AssertStartsWithAllKeys();
    }

    [Fact]
    public void The_first_start_succeeds_although_it_searches_the_pages_for_leased_keys()
    {
        var group = Group;
        Machine.Node.Writes.Propose(group, new GroupCommand { GrantLease = new() { TimeToLiveUs = 600_000_000 } },
            _cluster.SoonEnough, CallRetry.UntilAnswered, (_, _, error) => Assert.Null(error));
        Fill();
        Machine.Kill();
        CorruptPages(group);

        AssertStartsWithAllKeys();
    }

    private static string KeyOf(int number) => $"a/{number:000}-suffix";

    private void Fill()
    {
        for (var key = 0; key < Keys; key++)
        {
            _cluster.Put(KeyOf(key), "1");
            if (key % 50 == 0) _cluster.RunFor(TimeSpan.FromSeconds(2));
        }
    }

    /// <summary>
    /// Corrupts the word "suffix" in the keys of the index pages. The page summaries stay intact, because their key
    /// bounds end before that word.
    /// </summary>
    private void CorruptPages(GroupId group)
    {
        var path = $"/data/{Machine.Id}/groups/{group}/store-1/pages.0";
        using var file = Machine.Disk.Open(path, FileOpen.OpenExisting);
        var bytes = new byte[file.Length];
        file.ReadAt(bytes, 0);
        while (bytes.AsSpan().IndexOf("suffix"u8) is >= 0 and var at) bytes[at] ^= 1;
        file.WriteAt(bytes, 0);
    }

    private void AssertStartsWithAllKeys()
    {
        Machine.Start();
        _cluster.WaitUntilReady();
        for (var key = 0; key < Keys; key++) Assert.Equal("1", _cluster.Get(KeyOf(key)));
    }
}
