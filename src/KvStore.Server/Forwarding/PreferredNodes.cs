using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Raft;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Remembers for each group which node a request tries first, as an attempt number for <c>NodeToAsk</c>. An
/// unresponsive node uses up a request's whole deadline, so later requests start with the next node. Thread-safe.
/// </summary>
internal sealed class PreferredNodes
{
    private readonly ConcurrentDictionary<GroupId, int> _first = [];

    public int Of(GroupId group) => _first.GetValueOrDefault(group);

    public void Prefer(GroupId group, int guess) => _first[group] = guess;

    /// <summary>
    /// Advances to the next node if the error has no error trailer, which means that no node responded.
    /// </summary>
    public void Failed(GroupId group, int guess, RpcException error)
    {
        if (Errors.Of(error) is null) _first[group] = (guess + 1) % ushort.MaxValue;
    }
}
