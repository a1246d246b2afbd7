using System.Text;
using Google.Protobuf;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Diagnostics.Top;
using KvStore.Server.Telemetry;
using KvStore.Server.Telemetry.Sampling;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Diagnostics;

/// <summary>
/// Tests the sampling of operations. Sampling is random, so the accepted range of each estimate is at least six
/// standard deviations wide.
/// </summary>
public sealed class SamplerTests
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(10);
    private static readonly ServedCall Call = new("put", new CallOrigin("", null), Range: null, default);

    private readonly OperationSampler _sampler = new(default);

    [Fact]
    public void A_hot_key_and_a_single_large_value_are_found_among_a_million_operations()
    {
        // Every fourth put of the batch writes the hot key. A sampler with a fixed stride could fall into step with
        // that pattern and miscount the key.
        var batch = Validated(Enumerable.Range(0, 256).Select(i => Put(i % 4 == 0 ? "hot" : $"cold/{i}")));
        for (var i = 0; i < 4000; i++)
        {
            _sampler.AddWrites(Call, batch, [], At(i / 400.0));
            if (i == 2345) _sampler.Add(Call.Origin, KeyspaceId.None, "large"u8, 4 << 20, At(i / 400.0));
        }

        var samples = Read(At(9.999));
        Assert.InRange(samples.Count, 1000, 5 * Sampler.SamplesPerPeriod);
        Assert.InRange(samples.Sum(each => each.Count), 0.8 * 1_024_000, 1.2 * 1_024_000);
        Assert.InRange(samples.Where(each => each.Key == "hot").Sum(each => each.Count), 170_000, 342_000);
        Assert.Equal(("large", 1, 4 << 20), samples.Single(each => each.Key == "large"));
    }

    [Fact]
    public void A_light_load_is_counted_exactly_and_is_gone_after_an_idle_hour()
    {
        for (var second = 0; second < 100; second++) _sampler.Add(Call.Origin, KeyspaceId.None, "k"u8, 7, At(second));
        Assert.Equal(Enumerable.Repeat(("k", 1.0, 7.0), 10), Read(At(100)));
        Assert.Equal(Window, _sampler.Samples.Covered(Window, At(100)));
        Assert.Empty(Read(At(3616)));
    }

    [Fact]
    public void A_transaction_counts_once_for_each_distinct_key_however_many_there_are()
    {
        var nested = new TransactionRequest { Failure = { PutOf("b") } };
        var small = new TransactionRequest
        {
            Compares = { new Compare { Key = ByteString.CopyFromUtf8("a"), Version = 1 } },
            Success = { PutOf("a"), new TransactionOperation { Transaction = nested } },
        };
        var large = new TransactionRequest { Success = { Enumerable.Range(0, 96).Select(i => PutOf($"many/{i}")) } };
        _sampler.AddWrites(Call, Validated([new() { Transaction = small }, new() { Transaction = large }]), [], At(0));

        Assert.Equal([("a", 1), ("b", 1), ("many", 96.0)], Read(At(1)).GroupBy(each => each.Key.Split('/')[0])
            .Select(group => (group.Key, group.Sum(each => each.Count))));
        Assert.Equal("b"u8, TransactionKeys.FirstOf(nested.ToByteArray()));
    }

    [Fact]
    public void Recording_allocates_nothing()
    {
        var calls = new CallRecorder(new SlowCalls(NullLogger.Instance), new StoppedClock(At(1)));
        var transaction = new TransactionRequest { Success = { PutOf("a"), PutOf("b") } };
        var writes = new IgnoredBatch
        {
            Commands = Validated([Put(new string('k', 300)), new() { Transaction = transaction }]), Deadline = default,
        };
        writes.Stages.LockWait = TimeSpan.FromMilliseconds(1);
        var gets = new Batch { Operations = { new Operation { Get = new() { Key = ByteString.CopyFromUtf8("k") } } } };
        var (requests, results) = (gets.ToByteArray(), new SessionResponse { Results = { new OperationResult() } });
        var responses = results.ToByteArray();
        Record(1);

        var before = GC.GetAllocatedBytesForCurrentThread();
        Record(2000);
        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);

        void Record(int times)
        {
            for (var i = 0; i < times; i++)
            {
                calls.Record(Call with { Begin = calls.Now }, writes, [], error: null, calls.Now);
                calls.Operations.AddGets(Call, requests, 1, responses, calls.Now);
                calls.Begin("get", Call.Origin, range: null, requests).Dispose();
            }
        }
    }

    [Theory]
    [InlineData("a/b/c", "", 1, "a/")]
    [InlineData("a/b/c", "", 5, "a/b/")]
    [InlineData("a/b/c", "a/", 1, "a/b/")]
    [InlineData("abc", "", 1, "")]
    [InlineData("abc", "ab", 1, "ab")]
    [InlineData("/registry/pods/x", "", 1, "/registry/")]
    [InlineData("/registry/pods/x", "", 2, "/registry/pods/")]
    public void A_prefix_ends_at_a_slash_after_the_filter(string key, string filter, int depth, string prefix) =>
        Assert.Equal(prefix, Encoding.UTF8.GetString(
            new TopKeyFilter(null, ByteString.CopyFromUtf8(filter), depth).PrefixOf(Encoding.UTF8.GetBytes(key))));

    private static MonotonicTime At(double seconds) => new((long)(seconds * 1e9));

    private static Operation Put(string key) => new() { Put = new PutRequest { Key = ByteString.CopyFromUtf8(key) } };

    private static TransactionOperation PutOf(string key) =>
        new() { Put = new() { Key = ByteString.CopyFromUtf8(key) } };

    private static ValidatedCommands Validated(IEnumerable<Operation> operations)
    {
        var batch = new Batch { Route = new Route { RangeId = 1, Epoch = 1 }, Operations = { operations } };
        Assert.Null(CommandValidator.Check(batch.ToByteArray(), CommandLimits.Default, out var validated));
        return validated;
    }

    private List<(string Key, double Count, double Bytes)> Read(MonotonicTime now)
    {
        var samples = new List<(string, double, double)>();
        _sampler.Samples.Visit(Window, now, (in sample) => samples.Add((Encoding.UTF8.GetString(sample.Key),
            sample.Count / sample.Probability, sample.Amount / sample.Probability)));
        return samples;
    }

    private sealed record StoppedClock(MonotonicTime Now) : Node.Time.ITimeSource;

    private sealed class IgnoredBatch : Node.WriteBatch
    {
        public override void Applied(ReadOnlySpan<CommandResult> results) => throw new NotSupportedException();

        public override void Failed(Node.NodeError error) => throw new NotSupportedException();
    }
}
