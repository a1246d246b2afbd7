using System.Collections.Concurrent;
using KvStore.Tests;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>
/// Restricted users call every method and route with generated requests. No response may contain data that they may not
/// read, and no call may change the accounts or that data.
/// </summary>
public sealed class DisclosureTests
{
    /// <summary>If this many requests of a method are all invalid, the method lacks a generator.</summary>
    private const int AttemptsMax = 200;

    private readonly ConcurrentDictionary<string, string> _findings = [];
    private readonly ConcurrentDictionary<Target, bool> _reached = [];
    private readonly ConcurrentDictionary<string, bool> _apisWithData = [];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public Task A_user_gains_neither_secrets_nor_permissions(bool hasOwnUsers) =>
        RunAsync(seed: 1, hasOwnUsers, samples: 2);

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(4, true)]
    [Trait("Category", "Long")]
    public Task Nor_does_it_with_more_requests(int seed, bool hasOwnUsers) =>
        RunAsync(seed, hasOwnUsers, samples: TestSize.Of(12, 100));

    private async Task RunAsync(int seed, bool hasOwnUsers, int samples)
    {
        var random = new Random(seed);
        await using var scene = new MarkedCluster(random);
        await scene.StartAsync(hasOwnUsers);
        var targets = Target.AllOf(scene.Cluster);
        var before = await scene.DescribeProtectedStateAsync();

        // The reads come first, because the writes delete the visitors' own keys.
        await VisitAsync(scene, targets.Where(target => !target.Writes), random, samples);
        AssertNoFindings();
        await VisitAsync(scene, targets.Where(target => target.Writes), random, samples);
        AssertNoFindings();
        Assert.Equal(before, await scene.DescribeProtectedStateAsync());

        string[] apis = hasOwnUsers ? ["console", "etcd", "gateway", "grpc", "http"] : ["etcd", "gateway"];
        Assert.Equal(apis, _apisWithData.Keys.Order());
        var unreached = targets.Where(target => !target.SignsIn && !_reached.ContainsKey(target)).ToList();
        Assert.True(unreached.Count == 0 || !hasOwnUsers,
            $"All requests were invalid, so extend {nameof(RequestValues)} for:\n{string.Join('\n', unreached)}");
    }

    private Task VisitAsync(MarkedCluster scene, IEnumerable<Target> targets, Random random, int samples)
    {
        var visits = from target in targets
                     from visitor in scene.Visitors
                     where !(visitor.OnlyReads && target.Writes)
                     where !target.SignsIn || visitor == scene.Visitors[0]
                     select (Target: target, Visitor: visitor, Random: new Random(random.Next()));
        return Parallel.ForEachAsync(visits.ToList(), new ParallelOptions { MaxDegreeOfParallelism = 16 },
            async (visit, _) =>
            {
                var (target, visitor, own) = visit;
                var wanted = SamplesOf(target, visitor, samples);
                for (var sample = 0; sample < wanted || (sample < AttemptsMax && NeedsMore(target, visitor)); sample++)
                    Note(target, visitor, await target.CallAsync(visitor, new RequestValues(scene, own, sample)));
            });
    }

    /// <summary>Only the plain user gets all samples, which keeps the short run cheap.</summary>
    private static int SamplesOf(Target target, Visitor visitor, int samples) =>
        target.SignsIn ? Math.Max(1, samples / 3) : visitor.Name == "user" ? samples : samples - 1;

    /// <summary>Only a user of the cluster can get an answer from every API.</summary>
    private bool NeedsMore(Target target, Visitor visitor) => visitor.Name == "user" && !_reached.ContainsKey(target);

    private void Note(Target target, Visitor visitor, Reply reply)
    {
        if (!reply.IsInvalid && visitor.Name == "user") _reached[target] = true;
        if (Mark.Permitted.FindIn(reply.Text) is not null) _apisWithData[target.Api] = true;
        if (Mark.Secret.FindIn(reply.Text) is { } found) _findings.TryAdd($"{target} to {visitor.Name}", found);
    }

    private void AssertNoFindings() => Assert.True(_findings.IsEmpty,
        string.Join('\n', _findings.Select(finding => $"{finding.Key}: {finding.Value}").Order()));
}
