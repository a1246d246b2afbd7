using KvStore.Node;
using KvStore.Server.Api;
using KvStore.Server.Membership;
using KvStore.Server.Methods;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Pipeline;

public sealed class MinimumVersionStageTests
{
    private static readonly ApiMethod[] Methods = [.. NativeMethodTable.All, .. EtcdMethodTable.All];

    [Fact]
    public void Before_the_raise_only_status_and_recovery_are_served()
    {
        string[] expected =
        [
            "cluster.get_map", "cluster.probe", "cluster.status", "cluster.transfer_leadership",
            "members.raise_cluster_version", "recovery.take_over", "recovery.list_held_ranges", "users.sign_in",
            "users.who_am_i", "monitoring.metrics", "diagnostics.clock", "diagnostics.events", "diagnostics.inspect",
        ];

        var served = Methods.Where(method => IsServed(method, ClusterVersions.Minimum - 1));

        Assert.Equal(expected.Order(), served.Select(method => method.Operation).Order());
    }

    [Fact]
    public void After_the_raise_every_method_is_served() =>
        Assert.All(Methods, method => Assert.True(IsServed(method, ClusterVersions.Minimum)));

    private static bool IsServed(ApiMethod method, uint version)
    {
        var map = new ClusterMap(default, revision: 1, version, [], [], [], []);
        var handler = new MinimumVersionStage(() => map)
            .Wrap<object, object>(method, static _ => Task.FromResult<object?>(null));
        try
        {
            return handler(default).IsCompletedSuccessfully;
        }
        catch (NodeException e) when (e.Error is { Code: NodeErrorCode.Unavailable, OutcomeUnknown: false })
        {
            return false;
        }
    }
}
