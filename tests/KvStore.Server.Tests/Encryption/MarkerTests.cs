using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Etcd.Data;
using KvStore.Tests;

namespace KvStore.Server.Tests.Encryption;

/// <summary>
/// Tests encryption at rest by writing recognizable strings (markers) to three nodes, and searching the nodes' files
/// for them. Initially, only node 1 has a master key.
/// </summary>
public sealed partial class MarkerTests : IDisposable
{
    /// <summary>The number of filler keys, which is enough to make the key index spill from memory to disk.</summary>
    private const int BulkKeys = 34_000;

    /// <summary>
    /// An indexed field value, and its form in an index entry. The index encoding adds 1 to each byte of a string.
    /// </summary>
    private const string IndexedField = "marked-field", IndexEntry = "nbslfe.gjfme";

    /// <summary>
    /// The size of each filler value. In a full-size test run, the values fill one file of the record log, which the
    /// nodes then compress.
    /// </summary>
    private static readonly int BulkValueBytes = TestSize.Of(100, 2000);
    private static readonly bool FillsLogFile = BulkValueBytes == 2000;

    private static readonly string[] Apis = ["session", "unary", "load", "http", "etcd", "gateway"];

    /// <summary>
    /// The texts to search for on disk. The last three are the beginnings of a password hash, a journal line and a
    /// compressed log file.
    /// </summary>
    private static readonly string[] Markers =
    [
        .. Apis.SelectMany(api => (string[])[KeyOf(api), ValueOf(api)]), IndexEntry,
        "$2a$04$", "{\"kind\":", .. FillsLogFile ? ["KVZLOG02"] : Array.Empty<string>(),
    ];

    private readonly string _keyFile = Path.GetTempFileName();

    public void Dispose() => File.Delete(_keyFile);

    [Fact]
    public async Task No_file_of_an_encrypted_node_contains_a_marker_and_a_rewrite_removes_them_from_another()
    {
        await File.WriteAllTextAsync(_keyFile, Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        ConcurrentDictionary<ulong, KvStoreServerOptions> options = [];
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3, node => options[node.NodeId] =
            EtcdNode.WithLongTimeouts(node) with
            {
                // Use a relative path, because encryption must still work after the record store has made it absolute.
                DataDirectory = Path.GetRelativePath(".", node.DataDirectory), DataGroups = 2,
                EncryptionKeyFile = node.NodeId == 1 ? _keyFile : "", EtcdPasswordsWithoutTls = true,
                EtcdBcryptCost = 4, IndexMemoryMebibytes = 1, HistoryRevisionsKept = 100,
                CheckpointLogMebibytes = TestSize.Of(1, 8),
                CompressLogFiles = node.NodeId != 3, ScrubRateMebibytesMax = 1024,
            });
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        await WriteThroughEveryApiAsync(client, nodes.Endpoints[0]);
        foreach (var kind in (string[])[FillsLogFile ? "hlog.log.0.z" : "hlog.log.0", "pages"])
            await Patiently.UntilAsync(() => Has(1, kind) && Has(2, kind), $"the nodes have a file {kind}");
        await CopyAndMoveAsync(client);

        await nodes.EndAsync(1);
        await nodes.EndAsync(2);
        Assert.Empty(FindMarkers(nodes.DataDirectory(1)));
        var found = FindMarkers(nodes.DataDirectory(2));
        Assert.Empty(Markers.Except(found.Select(each => each.Marker)));
        Assert.Superset(
            new HashSet<string>
            {
                "wal", "hloglog", FillsLogFile ? "hloglogz" : "hloglog", "index", "pages", "state", "journaljsonl",
            },
            found.Select(each => each.Kind).ToHashSet());

        await using var first = await SingleNode.StartAsync(options[1]);
        await using (var second = await SingleNode.StartAsync(options[2] with { EncryptionKeyFile = _keyFile }))
        {
            var before = (await client.Cluster.StatusAsync(nodes.Endpoints[1])).Encryption!;
            Assert.True(before is { IsEnabled: true, NeedsRewrite: true, PlaintextBytes: > 0 });
            var rewrite = client.Cluster.RewriteFilesAsync(nodes.Endpoints[1]);
            while (!rewrite.IsCompleted) await client.PutAsync(KeyOf("session"), ValueOf("session"));
            Assert.True(await rewrite is { NeedsRewrite: false, PlaintextBytes: 0, OutdatedBytes: 0 });
            Assert.Equal(before.KeyId, (await client.Cluster.StatusAsync(nodes.Endpoints[0])).Encryption!.KeyId);
            foreach (var endpoint in nodes.Endpoints.Take(2))
                Assert.Empty((await client.Cluster.VerifyAsync(endpoint)).Corruptions);
        }

        Assert.Empty(FindMarkers(nodes.DataDirectory(2)));

        bool Has(ulong node, string kind) => Directory.GetDirectories($"{nodes.DataDirectory(node)}/groups")
            .SelectMany(group => Directory.GetDirectories(group, "store-*"))
            .SelectMany(store => Directory.GetFiles(store, $"{kind}*"))
            .Any(path => !path.Contains(".new", StringComparison.Ordinal));
    }

    private static string KeyOf(string api) => $"marked-key-{api}";

    private static string ValueOf(string api) => $"marked-value-{api}";

    private static async Task WriteThroughEveryApiAsync(KvClient client, string endpoint)
    {
        await client.PutAsync(KeyOf("session"), ValueOf("session"));
        await using (var unary = await SingleNode.ConnectAsync([endpoint], transport: KvTransport.Unary))
            await unary.PutAsync(KeyOf("unary"), ValueOf("unary"));
        using var channel = EtcdNode.Dial(endpoint);
        await new EtcdCaller(channel.CreateCallInvoker()).PutAsync(KeyOf("etcd"), ValueOf("etcd"));
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        await SendAsync(HttpMethod.Put, $"v1/keyspaces/default/keys/{KeyOf("http")}", ValueOf("http"));
        await SendAsync(HttpMethod.Post, "v3/kv/put",
            $$"""{"key":"{{Base64(KeyOf("gateway"))}}","value":"{{Base64(ValueOf("gateway"))}}"}""");
        await SendAsync(HttpMethod.Post, "v3/auth/user/add", """{"name":"ada","password":"open sesame"}""");
        await client.PutAsync("indexed/record", $$"""{"field":"{{IndexedField}}"}""");
        await client.Indexes.CreateAsync(new("indexed/", "by-field", new KvIndexField("/field")));
        var value = ValueOf("load").PadRight(BulkValueBytes);
        foreach (var numbers in Enumerable.Range(0, BulkKeys).Chunk(500))
            await client.LoadAsync(
                [.. numbers.Select(number => new KvLoadEntry($"{KeyOf("load")}/{number:D5}", value))]);

        static string Base64(string text) => Convert.ToBase64String(Encoding.UTF8.GetBytes(text));

        async Task SendAsync(HttpMethod method, string path, string body)
        {
            using var request = new HttpRequestMessage(method, $"{endpoint}/{path}");
            request.Content = new StringContent(body);
            using var response = await http.SendAsync(request);
            Assert.True(response.IsSuccessStatusCode, await response.Content.ReadAsStringAsync());
        }
    }

    /// <summary>
    /// Splits a range, which moves a few keys that contain markers to another Raft group. Then rebuilds node 1's
    /// replica of that group from the other replicas, and waits for the rebuild to finish.
    /// </summary>
    private static async Task CopyAndMoveAsync(KvClient client)
    {
        var group = (await client.Cluster.SplitRangeAsync(KeyOf("session")))[^1].Group;
        var copy = await client.Cluster.ReseedReplicaAsync(node: 1, group);
        await Patiently.UntilAsync(async () => (await client.Cluster.MapAsync()).Groups.Single(each => each.Id == group)
            is { Wanted.Count: 0 } found && found.Replicas.Any(replica => replica.Id == copy), "the copy votes");
    }

    /// <summary>
    /// Searches all files under the directory for markers. Returns each match with the kind of its file, which is the
    /// file name without numbers.
    /// </summary>
    private static List<(string Kind, string Marker)> FindMarkers(string directory) =>
    [
        .. from path in Directory.GetFiles(directory, "*", SearchOption.AllDirectories)
           where Path.GetFileName(path) != "LOCK"
           let content = File.ReadAllBytes(path)
           from marker in Markers
           where content.AsSpan().IndexOf(Encoding.UTF8.GetBytes(marker)) >= 0
           select (Numbering().Replace(Path.GetFileName(path), ""), marker),
    ];

    [GeneratedRegex(@"-.*|[\d.]")]
    private static partial Regex Numbering();
}
