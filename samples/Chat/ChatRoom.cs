using System.Runtime.CompilerServices;
using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace Samples;

/// <param name="Version">The message's position in its room. Versions increase, but they are not consecutive.</param>
public sealed record ChatMessage(long Version, string Author, string Text);

/// <summary>A chat room is one event stream. A consumer group derives each member's unread count from it.</summary>
public sealed class ChatRoom(IKvClient client, string name)
{
    private const string CountingGroup = "unread";
    private static readonly KvWatchOptions WithBookmarks = new() { Bookmarks = KvWatchBookmarks.Deliver };

    private readonly KvEventStream _stream = new(client, name);

    private enum EventKind
    {
        Joined,
        Said,
        Read,
    }

    private sealed record RoomEvent(EventKind Kind, string User, string Text = "", long ReadUpTo = 0);

    /// <summary>Holds the version up to which each member has read.</summary>
    private string MembersKey => $"rooms/{name}/members";

    /// <summary>Adds a member, for whom all later messages of other users are unread.</summary>
    public Task JoinAsync(string user) => AppendAsync(new RoomEvent(EventKind.Joined, user));

    /// <returns>The message's version.</returns>
    public Task<long> SendAsync(string author, string text) => AppendAsync(new RoomEvent(EventKind.Said, author, text));

    /// <summary>Marks the messages up to a version as read. Later messages stay unread.</summary>
    public Task MarkReadAsync(string user, long version) =>
        AppendAsync(new RoomEvent(EventKind.Read, user, ReadUpTo: version));

    /// <summary>Returns the messages after a version in order, and then each new message.</summary>
    public async IAsyncEnumerable<ChatMessage> FollowAsync(long afterVersion = 0,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        // The first bookmark arrives when the watch is established, so a read after each batch misses nothing.
        await foreach (var _ in client.WatchAsync($"stream/{name}/", WithBookmarks, cancellationToken))
        {
            await foreach (var stored in _stream.ReadAsync(afterVersion, cancellationToken))
            {
                afterVersion = stored.Version;
                if (Parse(stored) is { Kind: EventKind.Said } said)
                    yield return new ChatMessage(afterVersion, said.User, said.Text);
            }
        }
    }

    /// <summary>Returns a member's unread count, and then each new count. Quick changes may be combined.</summary>
    public async IAsyncEnumerable<long> FollowUnreadAsync(string user,
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        long? shown = null;
        await foreach (var _ in client.WatchAsync(KvRange.Single(UnreadKey(user)), WithBookmarks, cancellationToken))
        {
            var unread = await UnreadAsync(user);
            if (unread != shown) yield return unread;
            shown = unread;
        }
    }

    public async Task<long> UnreadAsync(string user) => await client.GetValueAsync<long>(UnreadKey(user));

    /// <summary>Keeps the counts current until it is cancelled. One caller counts, and the others stand by.</summary>
    public Task KeepCountingAsync(CancellationToken cancellationToken) =>
        _stream.ConsumeAsync(CountingGroup, CountAsync, cancellationToken: cancellationToken);

    /// <summary>Brings the counts up to date. Concurrent callers never count an event twice.</summary>
    public async Task CatchUpAsync()
    {
        var version = await _stream.GetVersionAsync();
        while (await _stream.GetCheckpointAsync(CountingGroup) < version)
            await _stream.ConsumeBatchAsync(CountingGroup, CountAsync);
    }

    /// <summary>These writes commit together with the group's checkpoint, so they take effect exactly once.</summary>
    private async Task CountAsync(IKvTransactionContext tx, KvStreamEvent stored)
    {
        var (kind, user, _, readUpTo) = Parse(stored);
        var members = await tx.GetValueAsync<Dictionary<string, long>>(MembersKey) ?? [];
        switch (kind)
        {
            case EventKind.Joined when members.TryAdd(user, stored.Version):
                tx.Put(MembersKey, members);
                break;
            case EventKind.Said:
                foreach (var member in members.Keys.Where(member => member != user))
                    await tx.AddAsync(UnreadKey(member));
                break;
            case EventKind.Read when members.TryGetValue(user, out var before) && readUpTo > before:
                members[user] = Math.Min(readUpTo, stored.Version);
                tx.Put(MembersKey, members);
                // Events never change, so they can be read outside the transaction.
                var stillUnread = await _stream.ReadAsync(members[user]).TakeWhile(e => e.Version < stored.Version)
                    .Select(Parse).CountAsync(e => e.Kind == EventKind.Said && e.User != user);
                tx.Put(UnreadKey(user), stillUnread);
                break;
        }
    }

    private Task<long> AppendAsync(RoomEvent happened) =>
        _stream.AppendAsync([JsonSerializer.SerializeToUtf8Bytes(happened)]);

    private string UnreadKey(string user) => $"rooms/{name}/unread/{user}";

    private static RoomEvent Parse(KvStreamEvent stored) =>
        JsonSerializer.Deserialize<RoomEvent>(stored.Data.Memory.Span)!;
}
