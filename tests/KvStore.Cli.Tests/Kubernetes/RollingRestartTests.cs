using System.Net;
using System.Text.Json.Nodes;
using KvStore.Cli.Kubernetes;
using KvStore.Client;

namespace KvStore.Cli.Tests.Kubernetes;

/// <summary>
/// Covers the order and timing of pod evictions. Each test starts with three ready pods of an old revision.
/// </summary>
public sealed class RollingRestartTests : IDisposable
{
    private readonly FakeKubernetes _kubernetes = new();
    private readonly RollingRestart _restart;
    private string? _clusterProblem;

    public RollingRestartTests()
    {
        int[] ordinals = [1, 2, 3];
        foreach (var ordinal in ordinals) _kubernetes.SetPod(ordinal, "old", isReady: true);
        _restart = new RollingRestart(_kubernetes.Api, _kubernetes.Release, ordinals,
            _ => Task.FromResult(_clusterProblem), TextWriter.Null);
    }

    public void Dispose() => _kubernetes.Dispose();

    [Fact]
    public async Task Each_pod_waits_until_the_previous_one_is_ready_and_has_caught_up()
    {
        foreach (var ordinal in (int[])[3, 2, 1])
        {
            Assert.Equal([$"kv-{ordinal}-0"], await EvictedAsync());
            Assert.Empty(await EvictedAsync());
            _kubernetes.SetPod(ordinal, "new", isReady: false);
            Assert.Empty(await EvictedAsync());
            _kubernetes.SetPod(ordinal, "new", isReady: true);
            _clusterProblem = "a replica is behind";
            Assert.Empty(await EvictedAsync());
            _clusterProblem = null;
        }
        Assert.Null(await _restart.StepAsync(CancellationToken.None));
    }

    [Theory]
    [InlineData(1, true, 1)]
    [InlineData(2, true, 0)]
    [InlineData(3, false, 3)]
    public async Task Pods_that_are_not_ready_are_replaced_first_unless_a_quorum_may_need_them(int down, bool isRunning,
        int replaced)
    {
        for (var ordinal = 1; ordinal <= down; ordinal++) _kubernetes.SetPod(ordinal, "old", isReady: false, isRunning);
        Assert.Equal(Enumerable.Range(1, replaced).Select(_kubernetes.Release.Pod), await EvictedAsync());
        Assert.All(_kubernetes.Changes, change => Assert.StartsWith(isRunning ? "POST" : "DELETE", change,
            StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_pod_that_becomes_unready_during_the_restart_of_another_keeps_running()
    {
        Assert.Equal(["kv-3-0"], await EvictedAsync());
        _kubernetes.SetPod(1, "old", isReady: false);
        Assert.Empty(await EvictedAsync());
        _kubernetes.SetPod(3, "new", isReady: true);
        Assert.Equal(["kv-1-0"], await EvictedAsync());
    }

    [Fact]
    public async Task A_template_that_the_controller_has_not_observed_is_awaited()
    {
        foreach (var ordinal in (int[])[1, 2, 3]) _kubernetes.SetPod(ordinal, "new", isReady: true);
        _kubernetes.Objects[$"{_kubernetes.Release.StatefulSets}/kv-2"]["metadata"]!["generation"] = 3L;
        Assert.NotNull(await _restart.StepAsync(CancellationToken.None));
    }

    [Fact]
    public async Task The_disruption_budget_is_awaited()
    {
        _kubernetes.Failure = request =>
            request.EndsWith("/eviction", StringComparison.Ordinal) ? HttpStatusCode.TooManyRequests : null;
        Assert.Contains("disruption budget", await _restart.StepAsync(CancellationToken.None),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_pod_that_keeps_exiting_stops_the_restart()
    {
        _kubernetes.SetPod(3, "new", isReady: false)["status"]!["containerStatuses"] =
            JsonNode.Parse("""[{ "restartCount": 3, "state": { "waiting": { "reason": "CrashLoopBackOff" } } }]""");
        var error = await Assert.ThrowsAsync<CommandException>(EvictedAsync);
        Assert.Contains("kubectl logs kv-3-0", error.Message, StringComparison.Ordinal);
        Assert.Empty(_kubernetes.Changes);
    }

    [Theory]
    [InlineData(3, null, null)]
    [InlineData(2, null, "group 7 has only 2 of 3 voting replicas")]
    [InlineData(4, 5, "the replica of group 7 on node 4 has not caught up")]
    [InlineData(1, 1, null)]
    public void A_group_that_is_rebuilding_a_voter_cannot_spare_a_node(int voters, int? desired, string? problem)
    {
        var replicas = Enumerable.Range(1, voters).Select(n => new KvReplica((ulong)n, (ulong)n, KvReplicaKind.Voter));
        var group = new KvGroup(7, 1, 1, [.. replicas, new(9, 9, KvReplicaKind.Learner)]) { DesiredVoters = desired };
        Assert.Equal(problem, ReleaseHooks.ProblemOf(group, new HashSet<(ulong, ulong)> { (7, 1), (7, 2), (7, 3) }));
    }

    private async Task<List<string>> EvictedAsync()
    {
        _kubernetes.Changes.Clear();
        Assert.NotNull(await _restart.StepAsync(CancellationToken.None));
        return [.. _kubernetes.Changes.Select(change => change.Split('/')[6])];
    }
}
