using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Backup;
using KvStore.Client;

namespace KvStore.Cli.Tests.LostKeys;

/// <summary>Tests keys that are corrupt in the files of all nodes.</summary>
public sealed class LostKeyCommandTests : IDisposable
{
    private readonly string _backups = Directory.CreateTempSubdirectory("kvstore-lost-keys-").FullName;

    public void Dispose() => Directory.Delete(_backups, recursive: true);

    [Theory, InlineData(1), InlineData(3)]
    public async Task Lost_keys_are_listed_deleted_and_restored_from_a_backup(int nodes)
    {
        await using var cluster = await CorruptibleCluster.StartAsync(nodes);
        foreach (var key in (string[])["a/1", "a/10", "a/2", "a/3", "a/4"]) await cluster.DoAsync($"put {key} <{key}>");
        await cluster.DoAsync($"backup create {_backups}");
        await cluster.DoAsync("put a/3 newer");
        await cluster.SettleAsync();
        await cluster.CorruptAsync("<a/1>", "<a/2>", "<a/3>", "<a/4>");

        Assert.Equal(1, (await cluster.RunAsync("replica verify")).ExitCode);
        Assert.Equal(["default a/1 current", "default a/2 current", "default a/3 old", "default a/4 current"],
            await cluster.ListLostAsync(exitCode: 1));
        Assert.Equal(["default a/1 current"], await cluster.ListLostAsync(exitCode: 1, "--limit 1"));
        Assert.Contains("kvctl replica lost-keys", (await cluster.RunAsync("doctor")).Output, StringComparison.Ordinal);

        await cluster.DoAsync("put a/4 overwritten");
        Assert.Contains("pass --yes", (await cluster.RunAsync("replica accept-loss")).Error, StringComparison.Ordinal);
        Assert.Equal(2, await cluster.AcceptLossAsync());
        Assert.Equal(0, await cluster.AcceptLossAsync());
        Assert.Empty(await cluster.ListLostAsync(exitCode: 0));
        Assert.Equal("a/10\t<a/10>\na/3\tnewer\na/4\toverwritten\n", await cluster.DoAsync("scan a/"));

        // A key that is the prefix of another key needs a detour, because a restore's target must be empty.
        await cluster.DoAsync($"restore {_backups} --prefix a/2");
        await cluster.DoAsync($"restore {_backups} --prefix a/1 --as found/");
        await cluster.DoAsync($"put a/1 {(await cluster.DoAsync("get found/")).TrimEnd()}");
        Assert.StartsWith("a/1\t<a/1>\na/10\t<a/10>\na/2\t<a/2>\n", await cluster.DoAsync("scan a/"),
            StringComparison.Ordinal);

        await AssertWholeAsync(cluster);
    }

    /// <summary>Runs the steps of docs/operating/corruption.md.</summary>
    [Theory, InlineData(1), InlineData(3)]
    [Trait("Category", "Long")]
    public async Task Indexed_lost_keys_are_written_again_or_restored_beside_a_continuous_backup(int nodes)
    {
        const string Ann = """{"email":"ann"}""", Bob = """{"email":"bob"}""", Eve = """{"email":"eve"}""";
        await using var cluster = await CorruptibleCluster.StartAsync(nodes);
        await cluster.DoAsync("index create a/ email --field /email --unique");
        await cluster.DoAsync($"put a/1 {Ann}");
        await cluster.DoAsync($"put a/2 {Bob}");
        await cluster.DoAsync($"put a/3 {Eve}");
        await cluster.DoAsync("""put a/30 {"email":"joe"}""");
        await cluster.SettleAsync();
        using var store = new KvBackupStore(_backups);
        using var stop = new CancellationTokenSource();
        var backup =
            store.RunContinuousBackupAsync(cluster.Client, new() { Interval = TimeSpan.FromSeconds(0.5) }, stop.Token);
        await WaitForBackupAsync();
        await cluster.CorruptAsync(Ann, Bob, Eve);
        await cluster.RunAsync("replica verify");

        Assert.Equal(3, (await cluster.ListLostAsync(exitCode: 1, "--limit 0")).Length);
        var until = JsonElement.Parse(await cluster.DoAsync($"backup show {_backups} -o json")).EnumerateArray().Last()
            .GetProperty("until");
        var accepted = await cluster.RunAsync("replica accept-loss --yes");
        var written = await cluster.RunAsync($"put a/2 {Bob}");
        await WaitForBackupAsync();
        var newest = await cluster.RunAsync($"restore {_backups} --prefix a/1");

        Assert.Equal((int)ExitCode.NotFound, newest.ExitCode);
        Assert.Contains("--at", newest.Error, StringComparison.Ordinal);
        Assert.Contains("the index 'email' on 'a/' in keyspace 'default' is ready", accepted.Error,
            StringComparison.Ordinal);
        Assert.True(written.ExitCode == 0, written.Error);

        await cluster.DoAsync($"restore {_backups} --prefix a/1 --at {until}");
        await cluster.DoAsync($"restore {_backups} --prefix a/3 --at {until} --as found/");
        await cluster.DoAsync($"put a/3 {(await cluster.DoAsync("get found/")).TrimEnd()}");

        Assert.Equal("a/1\na/2\na/3\na/30\n", await cluster.DoAsync("index query a/ email --keys-only"));
        await cluster.DoAsync("index verify a/ email");
        await cluster.WaitUntilIntactAsync();
        await cluster.DoAsync("replica verify");

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => backup);

        Task WaitForBackupAsync()
        {
            var now = DateTimeOffset.UtcNow;
            return Patiently.UntilAsync(
                async () => await store.ListRecoveryWindowsAsync() is [.., var last] && last.Until > now,
                "the backup has all writes");
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_key_is_deleted_without_the_confirmation_of_all_nodes_only_by_force()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 3);
        foreach (var key in (string[])["a/1", "a/2"]) await cluster.DoAsync($"put {key} <{key}>");
        await cluster.SettleAsync();
        await cluster.CorruptAsync(node => node == 3 ? ["<a/1>"] : ["<a/1>", "<a/2>"]);
        await cluster.RunAsync("replica verify");
        Assert.Equal(["default a/1 current"], await cluster.ListLostAsync(exitCode: 1));

        // Node 3 must keep running, because it may still have the only copy of the second key.
        await cluster.Nodes.EndAsync(2);
        var refused = await cluster.RunAsync("replica accept-loss --yes");
        var group = (await cluster.FirstRangeAsync()).Group;

        Assert.Equal(5, refused.ExitCode);
        Assert.Contains("node 2 may have intact copies", refused.Error, StringComparison.Ordinal);
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            () => cluster.Client.Cluster.LostKeys.AcceptAsync(group));
        Assert.Equal(["default a/1 current"], await cluster.ListLostAsync(exitCode: 5));
        Assert.Equal(1, await cluster.AcceptLossAsync("--force"));
        Assert.Equal("a/2\t<a/2>\n", await cluster.DoAsync("scan a/"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_write_that_is_the_first_to_read_a_lost_value_of_a_single_node_fails_alone()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 1);
        await cluster.DoAsync("put a/counter 1234567890123");
        await cluster.SettleAsync();
        await cluster.CorruptAsync("1234567890123");
        await cluster.DoAsync("put a/other 1");

        using var channel = GrpcChannel.ForAddress(cluster.Nodes.Endpoints[0]);
        var increment = new Protocol.V1.IncrementRequest { Key = ByteString.CopyFromUtf8("a/counter"), Delta = 1 };
        await Patiently.UntilAsync(async () =>
        {
            // The call may also fail because the restarted node is not ready yet.
            var refusal = await Assert.ThrowsAsync<RpcException>(
                async () => await new Protocol.V1.Kv.KvClient(channel).IncrementAsync(increment));
            return refusal.Status.Detail.Contains("'a/counter' cannot be read", StringComparison.Ordinal);
        }, "the increment is refused");

        Assert.Equal("2\n", await cluster.DoAsync("incr a/other"));
        await cluster.RunAsync("replica verify");
        Assert.Equal(["default a/counter current"], await cluster.ListLostAsync(exitCode: 1));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_write_of_a_single_node_continues_after_its_intact_value_was_read_from_the_disk()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 1);
        await cluster.DoAsync("put a/counter 1");
        await cluster.SettleAsync();
        await cluster.CorruptAsync();

        Assert.Equal("2\n", await cluster.DoAsync("incr a/counter"));
    }

    [Fact]
    public async Task A_read_with_a_short_timeout_reports_the_lost_key()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 1);
        await cluster.DoAsync("put a/1 <a/1>");
        await cluster.SettleAsync();
        await cluster.CorruptAsync("<a/1>");

        // On a busy machine, a call may time out before the node has read the record.
        await Patiently.UntilAsync(async () =>
        {
            var read = await CliRun.OfAsync(["get", "a/1", "--timeout", "1s"], cluster.Nodes.Endpoints[0], "");
            return read.Error.Contains("the key 'a/1' cannot be read", StringComparison.Ordinal);
        }, "the error names the key");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_value_that_only_a_cache_has_intact_is_not_lost()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 3);
        await cluster.DoAsync("put a/counter 1234567890123");
        await cluster.SettleAsync();
        await cluster.CorruptAsync();
        await cluster.DoAsync("get a/counter");
        foreach (var node in cluster.Ids) cluster.Corrupt(node, "1234567890123");

        Assert.Equal("1234567890124\n", await cluster.DoAsync("incr a/counter"));

        await cluster.DoAsync("put a/other 1");
        await cluster.WaitUntilIntactAsync();
    }

    [Theory, InlineData(1), InlineData(3)]
    [Trait("Category", "Long")]
    public async Task An_indexed_key_is_deleted_with_its_entries(int nodes)
    {
        await using var cluster = await CorruptibleCluster.StartAsync(nodes);
        await cluster.DoAsync("index create a/ email --field /email --unique");
        await cluster.DoAsync("""put a/1 {"email":"ann"}""");
        await cluster.DoAsync("""put a/2 {"email":"bob"}""");
        await cluster.SettleAsync();
        await cluster.CorruptAsync("""{"email":"ann"}""");
        await cluster.RunAsync("replica verify");

        Assert.Equal(1, await cluster.AcceptLossAsync());

        await cluster.DoAsync("index create a/ email --field /email --unique");
        await cluster.DoAsync("index verify a/ email");
        await cluster.DoAsync("""put a/3 {"email":"ann"}""");
        Assert.Equal("a/3\na/2\n", await cluster.DoAsync("index query a/ email --keys-only"));
    }

    [Fact]
    public async Task A_lost_index_entry_is_rebuilt_from_its_record()
    {
        await using var cluster = await CorruptibleCluster.StartAsync(count: 1);
        await cluster.DoAsync("""put a/the-record {"n":true}""");
        await cluster.DoAsync("index create a/ flag --field /n:boolean --unique");
        await cluster.SettleAsync();
        await cluster.CorruptAsync("b\u0001the-record");
        await cluster.RunAsync("replica verify");
        Assert.StartsWith("default:flag:", Assert.Single(await cluster.ListLostAsync(1)), StringComparison.Ordinal);

        Assert.Equal(0, await cluster.AcceptLossAsync());

        await cluster.DoAsync("index create a/ flag --field /n:boolean --unique");
        Assert.Equal("a/the-record\n", await cluster.DoAsync("index query a/ flag true --keys-only"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task More_keys_than_one_page_and_the_longest_keys_are_listed_and_deleted()
    {
        const int Count = 300, EtcdKeyBytes = 200_000;
        var (longest, etcdKey) = ("a/".PadRight(4096, 'k'), new string('e', EtcdKeyBytes));
        await using var cluster = await CorruptibleCluster.StartAsync(count: 1);
        await Task.WhenAll(
            Enumerable.Range(0, Count).Select(async n => await cluster.Client.PutAsync($"a/{n}", $"<lost {n}>")));
        await cluster.Client.PutAsync(longest, "<longest>");
        await cluster.PutInEtcdAsync(etcdKey, "<in etcd>");
        await cluster.PutInEtcdAsync("kept", "intact");
        await cluster.SettleAsync();
        await cluster.SettleAsync("etcd");
        await cluster.CorruptAsync(
            [.. Enumerable.Range(0, Count).Select(n => $"<lost {n}>"), "<longest>", "<in etcd>"]);
        await cluster.RunAsync("replica verify");

        var lost = await cluster.ListLostAsync(exitCode: 1);

        Assert.Equal(Count + 2, lost.Distinct().Count());
        Assert.Contains($"default {longest} current", lost);
        Assert.Contains($"etcd {etcdKey[..4096]} current", lost);
        Assert.Equal(Count + 2, await cluster.AcceptLossAsync());
        Assert.Equal("kept\tintact\n", await cluster.DoAsync("scan --keyspace etcd"));
        await cluster.WaitUntilIntactAsync();
    }

    private async Task AssertWholeAsync(CorruptibleCluster cluster)
    {
        await cluster.WaitUntilIntactAsync();
        await cluster.DoAsync("replica verify");
        await cluster.DoAsync($"backup create {_backups}");

        var (range, map) = (await cluster.FirstRangeAsync(), await cluster.Client.Cluster.MapAsync());
        if (map.Nodes.Count > 1)
        {
            var copy = await cluster.Client.Cluster.ReseedReplicaAsync(node: 1, range.Group);
            await Patiently.UntilAsync(async () => (await cluster.Client.Cluster.MapAsync()).Groups
                .Any(group => group.Wanted.Count == 0 && group.Replicas.Any(each => each.Id == copy)),
                "the copy votes");
        }

        var other = map.Ranges.First(each => each.Keyspace == "default" && each.Group != range.Group).Group;
        await cluster.DoAsync($"range move {range.Id} {other}");
    }
}
