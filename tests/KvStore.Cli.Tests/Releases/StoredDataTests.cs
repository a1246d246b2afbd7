using System.Net.Http.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace KvStore.Cli.Tests.Releases;

/// <summary>
/// Starts nodes on the data of every release, and compares their keys with the answers that the release has recorded.
/// The script "open" of each release describes its data, and also checks its backups and its behaviour.
/// </summary>
public sealed partial class StoredDataTests
{
    private const int LinesPerBackedUpKey = 3;

    private static readonly string[] FromOwnReplica = ["--consistency", "follower"];

    public static TheoryData<string> Releases =>
        [.. File.ReadLines(Path.Combine(StoredRelease.Folder, "commits")).Select(line => line.Split(' ')[0])];

    [LinuxTheory("the stored settings and the lock on their ports")]
    [MemberData(nameof(Releases))]
    public async Task Every_node_of_a_release_has_the_keys_that_it_stored(string version)
    {
        using var release = new StoredRelease(version);
        await release.UnpackAsync();

        await (version switch
        {
            "0.1.0" => CheckRelease1Async(release),
            "0.2.0" or "0.3.0" => CheckKeysAsync(release, "stored", [1, 2, 3, 4]),
            "0.4.0" => CheckRelease4Async(release),
            "0.5.0" => CheckRelease5Async(release),
            "0.6.0" => CheckRelease6Async(release),
            "0.7.0" => CheckRelease7Async(release),
            "0.8.0" => CheckRelease8Async(release),
            "0.9.0" => CheckRelease9Async(release),
            _ => throw new InvalidOperationException($"Add a check of release {version} to this theory."),
        });

        Assert.Empty(release.UnopenedNodes);

        // A node that misreads its files fetches the data from the other nodes, and then serves the right keys.
        var reports = release.Log.Where(line => line.Contains("corrupt", StringComparison.OrdinalIgnoreCase))
            .ToList();
        if (version == "0.9.0") reports.RemoveAll(StoredCorruption().IsMatch);
        Assert.True(reports.Count == 0, string.Join('\n', reports));
    }

    private static async Task CheckRelease1Async(StoredRelease release)
    {
        var content = await File.ReadAllTextAsync(Path.Combine(StoredRelease.Folder, "0.1.0", "content"));
        await using var cluster = await release.StartAsync(1, 2, 3);

        await CompareAsync(cluster, [], except: ["default"]);
        await CompareHashAsync(cluster, "default", content, indent: "    ");
    }

    private static async Task CheckRelease4Async(StoredRelease release)
    {
        await using var cluster = await release.StartAsync(1, 2, 3, 4, 5);

        await CompareAsync(cluster, release.ExpectedKeyspaces("stored"), except: ["blue"]);
        Assert.Equal(release.Expected("blue"), await ReadAsEtcdRootAsync("http://127.0.0.1:18930"));
    }

    private static async Task CheckRelease5Async(StoredRelease release)
    {
        var expected = release.ExpectedKeyspaces("stored");
        await using var cluster = await release.StartAsync(1, 2, 3);

        await CompareAsync(cluster, expected, except: ["bulk", "default"]);
        AssertBackedUp(release.ExpectedKeyspaces("partial")["default"], await cluster.ScanAsync("default", []));
        await CompareHashAsync(cluster, "bulk", expected["bulk"].Single(), indent: "");
    }

    private static async Task CheckRelease6Async(StoredRelease release)
    {
        await CheckKeysAsync(release, "stored", [1, 2, 3]);
        await CheckStandbyAsync(release);
        await CheckFormerPrimaryAsync(release);
    }

    private static async Task CheckRelease7Async(StoredRelease release)
    {
        var transfers = release.Expected("transfers").Select(line => line.Split(' '))
            .ToLookup(words => words[1], words => words[0]);
        await using (var cluster = await release.StartAsync(1, 2, 3))
        {
            await CompareAsync(cluster, release.ExpectedKeyspaces("stored"), JobsAndTransfers());
            await CheckTransfersAsync(cluster, "bank", transfers["acknowledged"], transfers.SelectMany(each => each));
            foreach (var keyspace in (string[])["default", "own", "scoped", "spare"])
                Assert.Equal((13, 3, 2), await CountJobsAsync(cluster, keyspace, "mails"));
        }

        await CheckStandbyAsync(release, JobsAndTransfers());
        await CheckFormerPrimaryAsync(release);
    }

    private static async Task CheckRelease8Async(StoredRelease release)
    {
        // This release has recorded an HTTP response, with lines such as items.0.key="a".
        var items = release.Expected("stored").Select(line => line.Split('=', 2))
            .GroupBy(fact => int.Parse(fact[0].Split('.')[1])).OrderBy(item => item.Key)
            .Select(item => item.ToDictionary(fact => fact[0].Split('.')[2], fact => fact[1]));
        List<string> shop =
        [
            .. items.SelectMany(item => new[]
            {
                $"\"key\": {item["key"]}", $"\"value\": {item["value"]}",
                $"\"mod_revision\": {item["modRevision"].Trim('"')}", $"\"version\": {item["version"].Trim('"')}",
            }),
        ];
        await using var cluster = await release.StartAsync(1, 2, 3);

        await CompareAsync(cluster, new() { ["shop"] = shop }, JobsAndClosingLeases(), except: ["default", "solo"]);
        foreach (var keyspace in (string[])["default", "solo"])
        {
            var keys = (await cluster.ScanAsync(keyspace, [])).Select(entry => entry.Name);
            Assert.Equal(["leased/alive"], keys.Where(key => !JobsAndClosingLeases().IsMatch(key)));
        }
    }

    private static async Task CheckRelease9Async(StoredRelease release)
    {
        var expected = release.ExpectedKeyspaces("stored");
        await using (var cluster = await release.StartAsync(1, 2, 3))
        {
            await CompareAsync(cluster, expected, JobsAndTransfers(), except: ["damaged"]);
            // A scan cannot pass the key that is still lost.
            var readable = await cluster.ScanAsync("damaged", ["--end", "z/lost"]);
            Assert.Equal(StoredEntry.Parse(expected["damaged"]), readable);
            await CheckTransfersAsync(cluster, "shop", release.Expected("acknowledged"), release.Expected("sent"));
            foreach (var keyspace in (string[])["default", "own"])
            {
                Assert.Equal((6, 3, 2), await CountJobsAsync(cluster, keyspace, "early"));
                Assert.Equal((6, 3, 2), await CountJobsAsync(cluster, keyspace, "late"));
            }
        }

        // This node was killed during the restore of the full backup, after its first 256 keys.
        await using (var restoring = await release.StartAsync(4))
        {
            var restored = release.ExpectedKeyspaces("full")["archive"][..(256 * LinesPerBackedUpKey)];
            AssertBackedUp(restored, await restoring.ScanAsync("archive", []));
        }

        // This node has lost one record. The release's salvage has saved all others.
        var salvaged = release.ExpectedKeyspaces("salvaged");
        await using var corrupt = await release.StartAsync(6);
        var before = await corrupt.ScanAsync("default", ["--end", "plain/lost"]);
        var after = await corrupt.ScanAsync("default", ["--start", "plain/lost!"]);
        AssertBackedUp(salvaged["default"], [.. before, .. after]);
        AssertBackedUp(salvaged["shop"], await corrupt.ScanAsync("shop", []));
    }

    /// <summary>Compares entries with the recording of a backup, which has no revisions.</summary>
    private static void AssertBackedUp(List<string> expected, IEnumerable<StoredEntry> served) =>
        Assert.Equal(expected, served.SelectMany(entry => new[] { entry.Key, entry.Value, entry.Version }));

    private static async Task CheckKeysAsync(StoredRelease release, string file, int[] nodes, Regex? ignored = null)
    {
        await using var cluster = await release.StartAsync(nodes);
        await CompareAsync(cluster, release.ExpectedKeyspaces(file), ignored);
    }

    /// <summary>The standby is a single node, which is ready only when it has applied its whole log.</summary>
    private static async Task CheckStandbyAsync(StoredRelease release, Regex? ignored = null)
    {
        await using var cluster = await release.StartAsync(4);
        await CompareAsync(cluster, release.ExpectedKeyspaces("standby"), ignored, options: ["--consistency", "stale"]);
    }

    /// <summary>The release has recorded only one key of the cluster that its primary replaced.</summary>
    private static async Task CheckFormerPrimaryAsync(StoredRelease release)
    {
        await using var former = await release.StartAsync(5);
        Assert.Equal("first\n", (await former.RunAsync(["get", "origin", "--consistency", "stale"])).Output);
    }

    /// <summary>Compares each node's replicas with the recording. A keyspace that it omits must be empty.</summary>
    private static async Task CompareAsync(StoredCluster cluster, Dictionary<string, List<string>> expected,
        Regex? ignored = null, string[]? except = null, string[]? options = null)
    {
        var keyspaces = await cluster.KeyspacesAsync();
        Assert.Empty(expected.Keys.Except(keyspaces));

        foreach (var keyspace in keyspaces.Except(except ?? []))
        {
            var stored = StoredEntry.Parse(expected.GetValueOrDefault(keyspace, [])).Where(IsCompared).ToList();
            foreach (var endpoint in cluster.Endpoints)
            {
                var scanned = await cluster.ScanAsync(keyspace, options ?? FromOwnReplica, endpoint);
                var served = scanned.Where(IsCompared).ToList();
                if (served.SequenceEqual(stored)) continue;

                Assert.Fail($"Keyspace {keyspace} at {endpoint} has {served.Count} keys, and the release stored "
                    + $"{stored.Count}.\nMissing: {stored.Except(served).FirstOrDefault()}\n"
                    + $"Unexpected: {served.Except(stored).FirstOrDefault()}");
            }
        }

        bool IsCompared(StoredEntry entry) => ignored?.IsMatch(entry.Name) != true;
    }

    /// <summary>Compares each node's replicas of a keyspace with a line that begins with their hash.</summary>
    private static async Task CompareHashAsync(StoredCluster cluster, string keyspace, string expected, string indent)
    {
        foreach (var endpoint in cluster.Endpoints)
        {
            var served = await cluster.ScanAsync(keyspace, FromOwnReplica, endpoint);
            Assert.Equal(expected.Split(' ')[0], StoredEntry.HashOf(served, indent));
        }
    }

    /// <summary>The nodes were killed during transfers, of which each writes a/t/NUMBER and z/t/NUMBER.</summary>
    private static async Task CheckTransfersAsync(StoredCluster cluster, string keyspace,
        IEnumerable<string> acknowledged, IEnumerable<string> sent)
    {
        var debits = await BookedAsync("a/t/", "-1");

        Assert.Equal(debits, await BookedAsync("z/t/", "1"));
        Assert.Empty(acknowledged.Except(debits));
        Assert.Empty(debits.Except(sent));

        async Task<List<string>> BookedAsync(string prefix, string amount)
        {
            var entries = (await cluster.ScanAsync(keyspace, [prefix]))
                .Where(entry => !entry.Name.StartsWith("a/t/booked/", StringComparison.Ordinal)).ToList();
            Assert.All(entries, entry => Assert.Equal($"\"value\": \"{amount}\"", entry.Value));
            return [.. entries.Select(entry => entry.Name[prefix.Length..])];
        }
    }

    private static async Task<(int Ready, int Delayed, int Dead)> CountJobsAsync(StoredCluster cluster, string keyspace,
        string queue)
    {
        var status = await cluster.JsonAsync("queue", "show", queue, "--keyspace", keyspace);
        return ((int)status["ready"]!, (int)status["delayed"]!, (int)status["dead_letters"]!);
    }

    /// <summary>An etcd keyspace with users is closed to kvctl, so this reads it through the JSON gateway.</summary>
    private static async Task<IEnumerable<string>> ReadAsEtcdRootAsync(string address)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = new Uri(address) };
        var signedIn = await PostAsync("v3/auth/authenticate", """{"name": "root", "password": "root-password"}""");
        http.DefaultRequestHeaders.TryAddWithoutValidation("Authorization", (string)signedIn["token"]!);

        var range = await PostAsync("v3/kv/range", """{"key": "AA==", "range_end": "AA=="}""");
        return range["kvs"]!.AsArray().Select(entry => string.Join(' ',
            entry!.AsObject().Select(field => $"{field.Key}:{field.Value}").Order(StringComparer.Ordinal)));

        async Task<JsonNode> PostAsync(string path, string body)
        {
            using var content = new StringContent(body);
            using var response = await http.PostAsync(new Uri(path, UriKind.Relative), content);
            return (await response.EnsureSuccessStatusCode().Content.ReadFromJsonAsync<JsonNode>())!;
        }
    }

    /// <summary>
    /// The keys that 0.7.0 and 0.9.0 have not recorded. A later release may store jobs differently, the outcome of
    /// some transfers was open, and a brief key is about to expire.
    /// </summary>
    [GeneratedRegex("^(queue|scheduler|[az]/t)/|/brief$")]
    private static partial Regex JobsAndTransfers();

    /// <summary>The cluster of 0.9.0 has lost one record, and so has its node 6.</summary>
    [GeneratedRegex(": 1 records are lost|/node-6/")]
    private static partial Regex StoredCorruption();

    /// <summary>The closing leases of 0.8.0 delete their keys soon after the third node starts.</summary>
    [GeneratedRegex("^scheduler/|^leased/(early|late)$")]
    private static partial Regex JobsAndClosingLeases();
}
