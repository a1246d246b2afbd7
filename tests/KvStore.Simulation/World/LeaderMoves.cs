using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>Records the successive leaders of each group until it is disposed.</summary>
internal sealed class LeaderMoves : IDisposable
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(50);

    private readonly VirtualCluster _cluster;
    private readonly SortedDictionary<GroupId, List<NodeId>> _leaders = [];
    private bool _isOver;

    public LeaderMoves(VirtualCluster cluster)
    {
        _cluster = cluster;
        Observe();
    }

    /// <summary>The most moves that any group has made.</summary>
    public int Most => _leaders.Values.Max(leaders => leaders.Count) - 1;

    public void Dispose() => _isOver = true;

    public override string ToString() =>
        string.Join("; ", _leaders.Select(group => $"group {group.Key}: {string.Join(" > ", group.Value)}"));

    private void Observe()
    {
        if (_isOver) return;
        foreach (var group in _cluster.Map.Groups)
        {
            if (_cluster.LeaderOf(group.Id) is not { } leader) continue;
            if (!_leaders.TryGetValue(group.Id, out var leaders)) _leaders[group.Id] = [leader.Id];
            else if (leaders[^1] != leader.Id) leaders.Add(leader.Id);
        }
        _cluster.Clock.After(Look, Observe);
    }
}
