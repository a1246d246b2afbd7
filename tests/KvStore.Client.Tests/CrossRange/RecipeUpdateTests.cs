using KvStore.Client.Recipes;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Tests the recipes that use atomic updates. Some tests also write the keys as release 0.4.0 does, to check that both
/// releases can share a recipe's keys.
/// </summary>
public sealed class RecipeUpdateTests(SingleNode node) : CrossRangeTest(node)
{
    private const int Callers = 8;
    private readonly RecordedCalls _calls = new();

    [Theory]
    [InlineData("limiter")]
    [InlineData("stream")]
    [InlineData("queue")]
    public async Task Concurrent_callers_need_one_call_each(string recipe)
    {
        await using var client = Connect(_calls, KvTransport.Unary);
        var limiter = new KvRateLimiter(client, "l", 100, Hour);
        async Task<long> NextAsync() => recipe switch
        {
            "limiter" => 100 - (await limiter.TryAcquireAsync()).Left,
            "stream" => await new KvEventStream(client, "s").AppendAsync(["event"]),
            _ => long.Parse(await new KvWorkQueue(client, "q").EnqueueAsync("job"), null),
        };
        // Concurrent writes of one key can share a request, in which each of them counts.
        int DataCalls() => _calls.Of<TransactionRequest>().Count() + _calls.Of<GetRequest>().Count()
            + _calls.Of<WriteInOrderRequest>().Sum(call => call.Request.Batch.Operations.Count);
        Assert.Equal((1, 2), (await NextAsync(), await NextAsync()));
        var before = DataCalls();

        var numbers = await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => NextAsync()));

        Assert.Equal(Enumerable.Range(3, Callers), numbers.Select(number => (int)number).Order());
        Assert.Equal(Callers, DataCalls() - before);
    }

    [Fact]
    public async Task A_limiter_shares_its_windows_with_the_previous_release()
    {
        var limiter = new KvRateLimiter(Client, "l", 5, Hour);
        var (first, second) =
            (await Client.Leases.GrantUnattendedAsync(Hour), await Client.Leases.GrantUnattendedAsync(Hour));
        await StoreAsync($"{first.Value:x} 1", "limits/l");
        Assert.Equal(2, (await limiter.TryAcquireAsync(2)).Left);
        Assert.Equal($"limits/l={first.Value:x} 3", await StoredAsync());

        await StoreAsync($"{second.Value:x} 2", "limits/l");
        Assert.Equal(2, (await limiter.TryAcquireAsync()).Left);
        await StoreAsync($"{second.Value:x} 4", "limits/l");
        Assert.True(await limiter.TryAcquireAsync(2) is { Granted: false, Left: 1 });
        Assert.Equal($"limits/l={second.Value:x} 4", await StoredAsync());

        // Deleting the key resets the limiter, so the next grant opens a window with a new lease.
        await Client.DeleteAsync("limits/l");
        Assert.Equal(4, (await limiter.TryAcquireAsync()).Left);
        Assert.Matches($"^limits/l=(?!{second.Value:x} )[0-9a-f]+ 1$", await StoredAsync());
    }

    [Fact]
    public async Task The_key_of_a_limiter_expires_with_its_window_even_if_an_earlier_release_wrote_it()
    {
        await StoreAsync($"{(await Client.Leases.GrantUnattendedAsync(Hour)).Value:x} 1", "limits/earlier");
        foreach (var name in (string[])["new", "earlier"])
        {
            await new KvRateLimiter(Client, name, 5, Hour).AcquireAsync();
            var timeToLive = (await Client.GetAsync($"limits/{name}"))!.Value.TimeToLive;
            Assert.InRange(timeToLive.GetValueOrDefault(), Hour / 2, 2 * Hour);
        }
    }

    [Fact]
    public async Task Concurrent_callers_of_one_limiter_open_a_window_with_one_lease()
    {
        await using var client = Connect(_calls, KvTransport.Unary);
        var limiter = new KvRateLimiter(client, "l", Callers, Hour);
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(_ => limiter.AcquireAsync()));
        Assert.Single(_calls.Of<LeaseGrantRequest>());
    }

    [Fact]
    public async Task A_stream_is_shared_with_the_previous_release()
    {
        var stream = new KvEventStream(Client, "s");
        await StoreAsync("1", "stream/s/version", $"stream/s/events/{1:D20}");

        Assert.Equal(3, await stream.AppendAsync(["2", "3"], expectedVersion: 1));
        Assert.Equal(3, await stream.AppendAsync([], expectedVersion: 3));
        foreach (var events in (KvBytes[][])[[], ["late"]])
        {
            var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => stream.AppendAsync(events, 1));
            Assert.Contains("has version 3, but 1 was expected", refusal.Message, StringComparison.Ordinal);
        }
        Assert.Equal(string.Concat(Enumerable.Range(1, 3).Select(n => $"stream/s/events/{n:D20}={n} "))
            + "stream/s/version=3", await StoredAsync());
    }

    [Fact]
    public async Task A_queue_is_shared_with_the_previous_release()
    {
        var queue = new KvWorkQueue(Client, "q");
        // Release 0.4.0 allocates an id and writes the job in two calls, so other jobs can arrive in between.
        var id = (await Client.IncrementAsync("queue/q/sequence")).Value;
        Assert.Equal($"{2:D20}", await queue.EnqueueAsync("new"));
        Assert.Equal($"{3:D20}", await queue.EnqueueDelayedAsync("delayed", Hour));
        await StoreAsync("old", $"queue/q/jobs/{id:D20}");

        Assert.Matches("^queue/q/jobs.waiting/[0-9]{20}/0/0{19}3=delayed queue/q/jobs/0{19}1=old "
            + "queue/q/jobs/0{19}2=new queue/q/sequence=3$", await StoredAsync());
    }
}
