using Google.Protobuf;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Membership;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Server.Tests.Services;

public sealed class ReplacementRequestsTests
{
    /// <summary>
    /// If a node loses its disk twice within ten seconds, its first replacement request is still recorded. That request
    /// has already been granted, so <c>FindAsync</c> must ignore it.
    /// </summary>
    [Fact]
    public async Task Who_has_the_place_already_asks_for_it_no_more()
    {
        var requests = new ReplacementRequests(new Clock());
        var (holder, next) = (Newcomer(1), Newcomer(2));
        requests.Note(holder);
        Assert.Null(await requests.FindAsync(new NodeId(5), holder.Incarnation.Memory, default));
        requests.Note(next);
        Assert.Same(next, await requests.FindAsync(new NodeId(5), holder.Incarnation.Memory, default));
    }

    private static NodeRecord Newcomer(byte incarnation) =>
        new() { NodeId = 5, Incarnation = ByteString.CopyFrom(incarnation) };

    /// <summary>A clock that advances by one second on each reading.</summary>
    private sealed class Clock : ITimeSource
    {
        private long _seconds;

        public MonotonicTime Now => new(++_seconds * 1_000_000_000);
    }
}
