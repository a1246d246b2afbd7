namespace KvStore.Client.Tests.RealServer;

/// <summary>
/// The client delays new writes briefly while a batch of writes is unanswered, so that they share one request.
/// </summary>
public sealed class HeldWriteTests(SingleNode node) : SharedNode(node)
{
    private readonly StoppableClock _clock = new();
    private readonly GatedStream _stream = new();
    private readonly TaskCompletionSource _answered = new();
    private readonly List<Task> _calls = [];
    private int _keys;

    [Fact]
    public async Task Writes_that_start_during_a_batch_share_one_request()
    {
        await using var client = await SendUnansweredBatchAsync();
        Put(client, 3);
        await FinishAsync();
        Assert.Equal(1, _stream.Requests.CurrentCount);
    }

    [Fact]
    public async Task One_request_carries_the_reads_and_writes_of_all_ranges_of_a_node()
    {
        await using var client = Connect();
        var keys = "0Aahpz".Select(first => $"{first}/{Prefix}").ToList();
        var starts = (await Root.Cluster.MapAsync()).Ranges.Where(range => range.Keyspace == "default")
            .Select(range => range.Keys.Start.ToString()).ToList();
        Assert.True(keys.DistinctBy(key => starts.Count(start => string.CompareOrdinal(start, key) <= 0)).Count() > 2);
        foreach (var key in keys)
        {
            await client.PutAsync(key, "opens the session");
            await NextRequestAsync();
        }
        var written = new TaskCompletionSource();
        _stream.WriteGate = written.Task;
        Put(client, 1);
        await NextRequestAsync();

        foreach (var key in keys.Concat(keys))
            _calls.AddRange([client.PutAsync(key, "1").AsTask(), client.GetAsync(key + "read").AsTask()]);
        written.SetResult();
        await FinishAsync();

        Assert.Equal(1, _stream.Requests.CurrentCount);
    }

    [Fact]
    public async Task The_puts_and_gets_that_wait_for_a_write_of_their_key_share_one_request()
    {
        await using var client = Connect();
        await client.PutAsync(Prefix, "opens the session");
        await NextRequestAsync();
        _stream.ResponseGate = _answered.Task;
        _calls.Add(client.PutAsync(Prefix, "first").AsTask());
        await NextRequestAsync();

        for (var i = 0; i < 100; i++)
            _calls.AddRange([client.PutAsync(Prefix, $"{i}").AsTask(), client.GetAsync(Prefix).AsTask()]);
        await FinishAsync();

        Assert.Equal(1, _stream.Requests.CurrentCount);
    }

    [Fact]
    public async Task A_read_is_not_held()
    {
        await using var client = await SendUnansweredBatchAsync();
        _calls.Add(client.GetAsync(Prefix).AsTask());
        await NextRequestAsync();
        await FinishAsync();
    }

    [Fact]
    public async Task A_batch_that_stays_unanswered_holds_writes_only_briefly()
    {
        await using var client = await SendUnansweredBatchAsync();
        Put(client, 1);
        _clock.StoppedAt = 0;
        await NextRequestAsync();
        await FinishAsync();
    }

    /// <summary>
    /// Returns a client that has sent a batch of eight writes, whose responses are held back. The writes form one batch
    /// because they are queued while an earlier request is being written.
    /// </summary>
    private async Task<KvClient> SendUnansweredBatchAsync()
    {
        var client = Connect();
        await client.PutAsync(Prefix, "opens the session");
        await NextRequestAsync();
        _clock.StoppedAt = _clock.GetTimestamp();
        var written = new TaskCompletionSource();
        (_stream.WriteGate, _stream.ResponseGate) = (written.Task, _answered.Task);
        Put(client, 1);
        await NextRequestAsync();
        Put(client, 8);
        written.SetResult();
        await NextRequestAsync();
        return client;
    }

    private KvClient Connect() => new([Endpoint], new() { TimeProvider = _clock, Timeout = Patiently.Limit },
        url => new InterceptedChannel(url, _stream));

    private void Put(KvClient client, int count) =>
        _calls.AddRange(Enumerable.Range(0, count).Select(_ => client.PutAsync($"{Prefix}{_keys++}", "1").AsTask()));

    private async Task NextRequestAsync() => Assert.True(await _stream.Requests.WaitAsync(Patiently.Limit));

    private Task FinishAsync()
    {
        _answered.SetResult();
        return Task.WhenAll(_calls).WaitAsync(Patiently.Limit);
    }

    /// <summary>
    /// Follows the system clock while <see cref="StoppedAt"/> is 0, and is stopped otherwise. Its timers always run.
    /// </summary>
    private sealed class StoppableClock : TimeProvider
    {
        public long StoppedAt { get; set; }

        public override long GetTimestamp() => StoppedAt is not 0 and var stopped ? stopped : base.GetTimestamp();
    }
}
