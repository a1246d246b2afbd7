using System.Collections.Concurrent;
using Grpc.Core;
using KvStore.Raft;
using KvStore.Server.Requests;

namespace KvStore.Server.Routes;

/// <summary>
/// With which attempt of <c>NodeToAsk</c> a request begins. A node that is silent takes all the time that one request
/// has, so the next ones begin behind it. Thread-safe.
/// </summary>
internal sealed class FirstGuesses
{
    private readonly ConcurrentDictionary<GroupId, int> _first = [];

    public int Of(GroupId group) => _first.GetValueOrDefault(group);

    /// <summary>An error without our trailer is not the answer of a node.</summary>
    public void Failed(GroupId group, int guess, RpcException error)
    {
        if (error.Trailers.Get(Errors.Trailer) is null) _first[group] = (guess + 1) % ushort.MaxValue;
    }
}
