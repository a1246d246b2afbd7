using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using Xunit.Abstractions;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Sends the same seeded random requests to a real etcd and to a KvStore node, and compares all responses, errors and
/// events. <c>KVSTORE_DIFFERENTIAL_SEEDS</c> selects a seed or a range of seeds, such as 1-20.
/// </summary>
public sealed class DifferentialTests(ITestOutputHelper output)
{
    private const int Steps = 2_000, WatchesMax = 8;

    [EtcdFact]
    public async Task Random_requests_get_the_same_answers_as_from_etcd()
    {
        var seeds = (Environment.GetEnvironmentVariable("KVSTORE_DIFFERENTIAL_SEEDS") ?? "1").Split('-')
            .Select(text => int.Parse(text, CultureInfo.InvariantCulture)).ToList();
        for (var seed = seeds[0]; seed <= seeds[^1]; seed++)
        {
            await using var etcd = await EtcdProcess.StartAsync();
            var node = new SingleNode();
            try
            {
                await node.InitializeAsync();
                using var channel = EtcdProcess.Connect(node.Endpoint);
                var findings = await RunAsync(seed, etcd.Channel, channel);
                output.WriteLine($"seed {seed}: {Steps} steps, {findings.Events} events, errors: "
                    + string.Join("; ", findings.Errors));
                findings.AssertNone();
                Assert.True(findings is { Events: > 500, Errors.Count: >= 10 }, "the run must exercise the API");
            }
            finally
            {
                await node.DisposeAsync();
            }
        }
    }

    private static async Task<Findings> RunAsync(int seed, ChannelBase etcd, ChannelBase kvStore)
    {
        var (random, facts, findings) = (new Random(seed), new StoreFacts(), new Findings(seed));
        var (theirs, ours) = (new EtcdEndpoint(etcd), new EtcdEndpoint(kvStore));
        var generator = new RequestGenerator(random, facts);
        using var watches = new WatchComparison(etcd, kvStore, facts, findings);
        await watches.StartAsync();
        await CompareAsync(new CompactionRequest { Revision = 0 });
        for (; findings.Step < Steps; findings.Step++)
        {
            var (choice, open, unusedId) = (random.Next(100), watches.OpenIds, 1_000_000L + findings.Step);
            if (choice >= 8)
            {
                if (generator.Next() is var request && !DeliberateDifferences.IsLeftOut(request, facts))
                    await CompareAsync(request);
            }
            else if (choice == 0) await watches.RequestProgressAsync();
            else if (choice == 1) await watches.CancelAsync(unusedId);
            else if (open.Count < WatchesMax) await watches.CreateAsync(generator.NextWatch(unusedId, open));
            else await watches.CancelAsync(open[random.Next(open.Count)]);
        }
        foreach (var id in watches.OpenIds) await watches.CancelAsync(id);
        foreach (var request in RequestGenerator.Large()) await CompareAsync(request);
        return findings;

        async Task CompareAsync(IMessage request)
        {
            if (request is CompactionRequest) await watches.PrepareCompactionAsync();
            var sent = ours.SendAsync(request);
            if (DeliberateDifferences.IsRefusedOnlyByKvStore(request))
            {
                if (await sent is { Code: StatusCode.InvalidArgument }) return;
                findings.Add(request, StatusCode.InvalidArgument, await sent);
                findings.AssertNone();
            }
            var expected = await theirs.SendAsync(DeliberateDifferences.ForEtcd(request));
            var actual = await sent;
            findings.Compare(request, expected, actual);
            facts.Learn(request, expected);
            // Once the two servers have applied different writes, all later responses would differ too, and a watch
            // could wait forever.
            if (request is not RangeRequest && expected != actual) findings.AssertNone();
        }
    }
}
