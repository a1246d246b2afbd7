using System.Collections.Concurrent;
using Samples;

namespace KvStore.Samples.Tests;

public sealed class ChatTests(FailingCluster cluster) : IClassFixture<FailingCluster>
{
    private const string Farewell = "bye";
    private static readonly string[] Writers = ["ann", "bob", "eve"];

    [Fact]
    [Trait("Category", "Long")]
    public async Task Watchers_see_one_order_and_each_message_is_counted_once_while_a_node_is_killed()
    {
        var room = new ChatRoom(cluster.Client, "lobby");
        foreach (var member in Writers.Append("zoe")) await room.JoinAsync(member);
        using var stop = new CancellationTokenSource(TimeSpan.FromMinutes(2));
        Task[] counters = [room.KeepCountingAsync(stop.Token), room.KeepCountingAsync(stop.Token)];
        var screens = Enumerable.Range(0, 4).Select(_ =>
            room.FollowAsync(0, stop.Token).TakeWhile(message => message.Text != Farewell).ToListAsync().AsTask())
            .ToList();
        var sent = new ConcurrentBag<ChatMessage>();

        var steps = await cluster.RunWhileLeaderIsKilledAsync("stream/", async step =>
        {
            var (author, text) = (Writers[step % Writers.Length], $"message {step}");
            sent.Add(new ChatMessage(await room.SendAsync(author, text), author, text));
            // CatchUpAsync updates the unread counters, so it races with the room's other consumers for the same
            // events.
            if (step % 8 == 0) await room.CatchUpAsync();
        });
        await room.SendAsync("zoe", Farewell);

        foreach (var screen in screens) Assert.Equal(sent.OrderBy(message => message.Version), await screen);
        var unreadByAnn = sent.Count(message => message.Author != "ann") + 1;
        var notified = await room.FollowUnreadAsync("ann", stop.Token).FirstAsync(unread => unread >= unreadByAnn);
        Assert.Equal(unreadByAnn, notified);
        await room.CatchUpAsync();
        Assert.Equal(steps, await room.UnreadAsync("zoe"));
        foreach (var writer in Writers)
            Assert.Equal(sent.Count(message => message.Author != writer) + 1, await room.UnreadAsync(writer));
        await stop.CancelAsync();
        foreach (var counter in counters) await Assert.ThrowsAnyAsync<OperationCanceledException>(() => counter);
    }

    [Fact]
    public async Task A_read_receipt_leaves_later_messages_unread()
    {
        var room = new ChatRoom(cluster.Client, "receipts");
        await room.SendAsync("ann", "before bob joined");
        await room.JoinAsync("bob");
        var first = await room.SendAsync("ann", "first");
        var second = await room.SendAsync("ann", "second");
        await room.SendAsync("bob", "his own");
        await room.SendAsync("ann", "third");
        await room.MarkReadAsync("bob", second);
        await room.MarkReadAsync("bob", first);
        await room.JoinAsync("bob");
        await room.SendAsync("ann", "fourth");

        await room.CatchUpAsync();
        Assert.Equal(2, await room.UnreadAsync("bob"));
    }
}
