using KvStore.Client.Internal.Transport;

namespace KvStore.Client.Tests;

/// <summary>
/// Each test begins with a full window of writes that their node never answers. The writes have distinct keys,
/// because a call waits for earlier calls on its key before it reaches the window.
/// </summary>
public abstract class FullWindowTests(KvTransport transport, int size) : IAsyncLifetime
{
    private static readonly TimeSpan Attempt = TimeSpan.FromHours(1);

    private readonly ClientClock _clock = new();
    private FakeCluster _cluster = null!;
    private KvClient _client = null!;
    private Task _unanswered = null!;

    public async Task InitializeAsync()
    {
        _cluster = await FakeCluster.StartAsync();
        _cluster.State.Lead(2, 1);
        _client = await _cluster.ConnectAsync(transport,
            o => (o.TimeProvider, o.AttemptTimeout, o.Timeout) = (_clock, Attempt, 20 * Attempt));
        await _client.PutAsync("a", "0");
        _cluster.Node(1).Seen.Clear();
        _cluster.Node(1).Next([.. Enumerable.Repeat(Fate.Silence, size)]);
        _unanswered = IncrementAsync(Keys("a/unanswered", size));
        await Patiently.UntilAsync(() => HasSilencedWindow(_cluster.Node(1)), "sent");
        _cluster.Node(1).ClearFates();
    }

    public async Task DisposeAsync()
    {
        await _client.DisposeAsync();
        await _unanswered.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task A_further_write_expires_unsent_while_reads_and_other_groups_continue()
    {
        var waiting = _client.PutAsync("a/waiting", "1", new KvWriteOptions { Timeout = Attempt / 4 }).AsTask();
        await _client.PutAsync("h", "1").AsTask().WaitAsync(Patiently.Limit);
        Assert.Equal("0", (await _client.GetAsync("a").AsTask().WaitAsync(Patiently.Limit))?.ValueText);

        _clock.Advance(Attempt / 2);

        var error = await Assert.ThrowsAnyAsync<KvException>(() => waiting.WaitAsync(Patiently.Limit));
        Assert.Equal(KvOutcome.NotApplied, error.Outcome);
    }

    [Fact]
    public async Task Waiting_writes_leave_a_frozen_node_without_an_attempt_there()
    {
        var keys = Keys("a/waiting", 300);
        var (before, waiting) = (_cluster.Node(1).Operations, IncrementAsync(keys));
        _cluster.State.Lead(1, 3);
        await _client.Cluster.MapAsync();

        _clock.Advance(Attempt * 1.5);

        await waiting.WaitAsync(Patiently.Limit);
        Assert.Equal(before, _cluster.Node(1).Operations);
        foreach (var key in keys) Assert.Equal("1", await _client.GetStringAsync(key));
    }

    private bool HasSilencedWindow(FakeNode node) => transport == KvTransport.Unary
        ? node.Silenced.CurrentCount == size
        : node.Seen.Sum(batch => batch.Operations.Count) == size && node.Silenced.CurrentCount == node.Seen.Count;

    private static string[] Keys(string prefix, int count) =>
        [.. Enumerable.Range(0, count).Select(number => $"{prefix}/{number}")];

    private Task IncrementAsync(string[] keys) =>
        Task.WhenAll(keys.Select(async key => { await _client.IncrementAsync(key); }));

    public sealed class Unary() : FullWindowTests(KvTransport.Unary, WindowLimits.UnaryWriteSize);

    public sealed class Session() : FullWindowTests(KvTransport.Session, WindowLimits.StreamSize);
}
