using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using Xunit.Abstractions;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Sends the same seeded random requests to a real etcd and to KvStore, and compares all responses, errors and
/// events. <c>KVSTORE_DIFFERENTIAL_SEEDS</c> selects a seed or a range of seeds, such as 1-20.
/// </summary>
public sealed class DifferentialTests(ITestOutputHelper output)
{
    private const int Steps = 2_000, WatchesMax = 8;

    [EtcdFact]
    public Task A_single_node_answers_like_etcd() => CompareThroughAsync(EntryNode.Leader);

    [EtcdFact]
    [Trait("Category", "Long")]
    public Task A_follower_answers_like_etcd() => CompareThroughAsync(EntryNode.Follower);

    [EtcdFact]
    [Trait("Category", "Long")]
    public Task A_node_without_a_replica_answers_like_etcd() => CompareThroughAsync(EntryNode.WithoutReplica);

    private async Task CompareThroughAsync(EntryNode node)
    {
        var seeds = (Environment.GetEnvironmentVariable("KVSTORE_DIFFERENTIAL_SEEDS") ?? "1").Split('-')
            .Select(text => int.Parse(text, CultureInfo.InvariantCulture)).ToList();
        for (var seed = seeds[0]; seed <= seeds[^1]; seed++)
        {
            await using var etcd = await EtcdProcess.StartAsync();
            await using var entry = await ClusterEntry.StartAsync(node);
            var findings = await RunAsync(seed, etcd.Channel, entry.Channel);
            output.WriteLine($"seed {seed}: {Steps} steps, {findings.Events} events, errors: "
                + string.Join("; ", findings.Errors));
            findings.AssertNone();
            Assert.True(findings is { Events: > 500, Errors.Count: >= 10 }, "the run must exercise the API");
        }
    }

    /// <summary>
    /// etcd answers the requests between two steps on watches first. KvStore then gets each of them straight after its
    /// previous answer, which leaves a lagging replica no time to catch up.
    /// </summary>
    private static async Task<Findings> RunAsync(int seed, ChannelBase etcd, ChannelBase kvStore)
    {
        var (random, facts, findings) = (new Random(seed), new StoreFacts(), new Findings(seed));
        var (theirs, ours) = (new EtcdEndpoint(etcd), new EtcdEndpoint(kvStore));
        var generator = new RequestGenerator(random, facts);
        var answered = new Queue<(IMessage Request, Outcome? Expected)>();
        using var watches = new WatchComparison(etcd, kvStore, facts, findings);
        await watches.StartAsync();
        await AskEtcdAsync(new CompactionRequest { Revision = 0 });
        for (; findings.Step < Steps; findings.Step++)
        {
            var (choice, open, unusedId) = (random.Next(100), watches.OpenIds, 1_000_000L + findings.Step);
            if (choice >= 8)
            {
                if (generator.Next() is var request && !DeliberateDifferences.IsLeftOut(request, facts))
                    await AskEtcdAsync(request);
                continue;
            }
            await CompareAsync();
            if (choice == 0) await watches.RequestProgressAsync();
            else if (choice == 1) await watches.CancelAsync(unusedId);
            else if (open.Count < WatchesMax) await watches.CreateAsync(generator.NextWatch(unusedId, open));
            else await watches.CancelAsync(open[random.Next(open.Count)]);
        }
        await CompareAsync();
        foreach (var id in watches.OpenIds) await watches.CancelAsync(id);
        foreach (var request in RequestGenerator.Large()) await AskEtcdAsync(request);
        await CompareAsync();
        return findings;

        async Task AskEtcdAsync(IMessage request)
        {
            if (request is CompactionRequest)
            {
                await CompareAsync();
                await watches.PrepareCompactionAsync();
            }
            var expected = DeliberateDifferences.IsRefusedOnlyByKvStore(request)
                ? null : await theirs.SendAsync(DeliberateDifferences.ForEtcd(request));
            if (expected is not null) facts.Learn(request, expected);
            answered.Enqueue((request, expected));
        }

        async Task CompareAsync()
        {
            while (answered.TryDequeue(out var next))
            {
                var (request, expected) = next;
                var actual = await ours.SendAsync(request);
                if (expected is not null) findings.Compare(request, expected, actual);
                else if (actual.Code == StatusCode.InvalidArgument) continue;
                else findings.Add(request, StatusCode.InvalidArgument, actual);
                // Once the two servers have applied different writes, all later responses would differ too, and a watch
                // could wait forever.
                if (request is not RangeRequest && expected != actual) findings.AssertNone();
            }
        }
    }
}
