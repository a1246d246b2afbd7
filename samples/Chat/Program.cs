using KvStore.Testing;
using Samples;

await using var node = await KvTestCluster.StartAsync();
var room = new ChatRoom(node.Client, "lobby");
using var stop = new CancellationTokenSource();
var counting = room.KeepCountingAsync(stop.Token);

foreach (var user in (string[])["ann", "bob", "eve"]) await room.JoinAsync(user);
var screen = room.FollowAsync().Take(3).ToListAsync();
await room.SendAsync("ann", "Lunch at noon?");
var answer = await room.SendAsync("bob", "Yes.");
await room.SendAsync("ann", "See you there.");
foreach (var message in await screen) Console.WriteLine($"{message.Author}: {message.Text}");

var badge = await room.FollowUnreadAsync("eve").FirstAsync(unread => unread == 3);
Console.WriteLine($"eve is notified of {badge} messages");
await room.MarkReadAsync("eve", answer);
await room.CatchUpAsync();
Console.WriteLine($"eve has read two, and {await room.UnreadAsync("eve")} is unread");

await stop.CancelAsync();
await Task.WhenAny(counting);
if (!counting.IsCanceled) await counting;
