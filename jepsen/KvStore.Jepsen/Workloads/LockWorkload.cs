using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Runs critical sections that read a number and write it back incremented, while holding the lock for its key. The
/// keys are in several groups. In half of the sections, the client pauses between the read and the write until its
/// lease has expired, and then continues as if it still held the lock.
/// </summary>
internal sealed class LockWorkload(Fencing fencing) : IWorkload
{
    private static readonly TimeSpan TimeToLive = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(10);
    private readonly RotatingKeys _keys = new("lock", 4, TimeSpan.FromSeconds(20));

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var key = _keys.Pick(actor.Random);
        if (actor.Role == RecordingClientRole.Reader) await GetAsync(actor, key, _ => { });
        else await SectionAsync(actor, key);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>
    /// Verifies that every lock can still be acquired, regardless of what happened to earlier holders and waiters, and
    /// then reads every key.
    /// </summary>
    public async Task<bool> FinishAsync(RecordingClient actor) =>
        await FinalReads.AllAsync(_keys.Used, key => TakeAsync(actor, key))
            && await FinalReads.AllAsync(_keys.Used, key => GetAsync(actor, key, _ => { }));

    private static async Task<bool> TakeAsync(RecordingClient actor, string key)
    {
        KvLock? held = null;
        await actor.WriteAsync(LockOf(key), LockHistory.Acquire, null, async client =>
        {
            held = await client.Locks.AcquireAsync(LockOf(key),
                new KvLockOptions { TimeToLive = TimeToLive, Wait = TimeSpan.FromSeconds(4) });
            return held.FencingToken;
        });
        if (held is null) return false;
        await held.AbandonAsync();
        return true;
    }

    private async Task SectionAsync(RecordingClient actor, string key)
    {
        var pauses = actor.Random.Next(2) == 0;
        var options = new KvLockOptions
        {
            TimeToLive = TimeToLive, Wait = TimeSpan.FromSeconds(4),
            Renewal = pauses ? KvLockRenewal.None : KvLockRenewal.Automatic,
        };
        KvLock? held = null;
        await actor.WriteAsync(LockOf(key), LockHistory.Acquire, null, async client =>
        {
            held = await client.Locks.AcquireAsync(LockOf(key), options);
            return held.FencingToken;
        });
        if (held is null) return;
        try
        {
            string? found = null;
            if (!await GetAsync(actor, key, text => found = text)) return;
            if (pauses) await Task.Delay(TimeToLive * (1.1 + actor.Random.NextDouble()));
            await WriteAsync(actor, key, found, held.Fence);
        }
        finally
        {
            await held.AbandonAsync();
        }
    }

    private async Task WriteAsync(RecordingClient actor, string key, string? found, KvFence fence)
    {
        var value = LockHistory.Next(found, fence.Token);
        // The fence's own name has a suffix in a keyspace with its own locks, and would then match no acquisition.
        var request = new JsonObject { ["lock"] = LockOf(key), ["token"] = fence.Token, ["value"] = value };
        await actor.WriteAsync(key, LockHistory.Write, request, async client =>
            (await client.PutAsync(key, value, new KvWriteOptions { Fence = fencing == Fencing.On ? fence : null }))
                .Revision);
    }

    private static Task<bool> GetAsync(RecordingClient actor, string key, Action<string?> found) =>
        actor.ReadAsync(key, LockHistory.Get, async client =>
    {
        var entry = await client.GetAsync(key);
        var text = entry is { } there ? there.ValueText : null;
        found(text);
        return text is null ? null : JsonValue.Create(text);
    });

    private static string LockOf(string key) => string.Create(CultureInfo.InvariantCulture, $"of {key}");
}

/// <summary>Whether the writes of a critical section carry its fencing token.</summary>
internal enum Fencing
{
    On,
    Off,
}
