using KvStore.Client.Internal;
using KvStore.Client.Internal.Operations;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol.Wire;
using Microsoft.Extensions.Time.Testing;
using ErrorCode = KvStore.Protocol.V1.ErrorCode;

namespace KvStore.Client.Tests;

/// <summary>Each test plays the node of a stream's window, round trip by round trip.</summary>
public sealed class SendWindowTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly Failure Overloaded = new(ErrorCode.ResourceExhausted, "overloaded")
    {
        RetryAfter = TimeSpan.FromSeconds(1),
    };

    private readonly FakeTimeProvider _time = new();
    private readonly SendWindow _window;
    private readonly List<Operation> _inFlight = [], _expired = [];

    public SendWindowTests() => _window = new(WindowLimits.OfStream(TimeSpan.FromSeconds(1)), _time);

    [Theory]
    [InlineData(1)]
    [InlineData(300)]
    public void A_burst_of_100000_writes_succeeds_at_any_distance(int roundTripMilliseconds)
    {
        Start(100_000);

        var rounds = 0;
        for (; _inFlight.Count > 0; rounds++) Respond(roundTripMilliseconds, _window.Answered);

        Assert.Equal((7, 0), (rounds, _expired.Count));
    }

    [Fact]
    public void Queueing_in_the_node_shrinks_the_window_to_its_initial_size()
    {
        Start(20_000);

        int[] sizes = [.. ((int[])[1, 1, 200, 200]).Select(milliseconds => Respond(milliseconds, _window.Answered))];

        Assert.Equal([2048, 4096, 1024, 1024], sizes);
    }

    [Fact]
    public void Refusals_halve_the_window_and_keep_their_places_for_a_while()
    {
        Start(5000);

        List<int> sizes = [];
        for (var round = 0; round < 7; round++)
        {
            Assert.Equal(0, Respond(1, operation => _window.Failed(operation, Overloaded)));
            sizes.Add(Respond(100, _window.Answered));
        }
        sizes.Add(Respond(1, _window.Answered));

        Assert.Equal([512, 256, 128, 64, 32, 16, 16, 18], sizes);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_failover_or_a_full_disk_uses_none_of_the_budget(bool isFull)
    {
        var failure = isFull ? Overloaded with { Reason = KvErrorReason.DiskFull }
            : Overloaded with { Code = ErrorCode.Unavailable };
        Start(5000);

        Assert.Equal(WindowLimits.StreamSize, Respond(1, operation => _window.Failed(operation, failure)));
    }

    [Fact]
    public void A_write_that_may_have_applied_or_that_blocks_others_never_waits()
    {
        Start(2000);
        var (retry, commit) = (NewWrite(), NewWrite());
        retry.MayBeApplied = true;
        commit.Priority = SendPriority.BlockingCommit;

        Assert.Equal((true, true), (_window.TryEnter(retry), _window.TryEnter(commit)));
    }

    [Fact]
    public void A_commit_passes_the_writes_that_have_waited_for_an_election()
    {
        Start(WindowLimits.StreamSize);
        var (unsent, commit) = (NewWrite(), NewWrite());
        unsent.LastFailure = new(ErrorCode.Unavailable, "the range's leader is not known");
        commit.Priority = SendPriority.Commit;

        Assert.Equal((false, false), (_window.TryEnter(unsent), _window.TryEnter(commit)));
        Respond(1, _window.Answered);
        Assert.Equal([commit, unsent], _inFlight);
    }

    [Fact]
    public void The_riders_of_a_hot_key_enlarge_the_window()
    {
        var writes = Enumerable.Range(0, _window.RiderRoom).Select(_ => NewWrite()).ToList();

        writes.ForEach(_window.Enter);
        writes.ForEach(_window.Answered);

        Assert.Equal(writes.Count * 3 / 2, _window.RiderRoom);
    }

    [Fact]
    public void A_write_is_not_sent_in_the_last_fifth_of_its_timeout_and_does_not_hold_up_later_ones()
    {
        Start(WindowLimits.StreamSize + 5);
        _time.Advance(Timeout * 0.81);
        var later = NewWrite();
        _window.TryEnter(later);

        _window.Leave(_inFlight[0]);

        Assert.Same(later, _window.Admit());
        _window.Sweep(_time.GetTimestamp(), _expired);
        Assert.Equal(5, _expired.Count);
    }

    private Operation NewWrite() => new(pool: null!)
    {
        Kind = OperationKind.Put, Timeout = Timeout, SentAt = _time.GetTimestamp(),
        Deadline = _time.GetTimestamp() + (long)(Timeout.TotalSeconds * _time.TimestampFrequency),
    };

    private void Start(int writes) =>
        _inFlight.AddRange(Enumerable.Range(0, writes).Select(_ => NewWrite()).Where(_window.TryEnter));

    /// <summary>Responds to all attempts after a time, and returns how many the window then admits.</summary>
    private int Respond(int milliseconds, Action<Operation> respond)
    {
        _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
        _inFlight.ForEach(respond);
        _inFlight.Clear();

        _window.Sweep(_time.GetTimestamp(), _expired);
        while (_window.Admit() is { } admitted)
        {
            admitted.SentAt = _time.GetTimestamp();
            _inFlight.Add(admitted);
        }
        return _inFlight.Count;
    }
}
