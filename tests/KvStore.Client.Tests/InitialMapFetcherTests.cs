using KvStore.Client.Internal;
using KvStore.Client.Internal.Routing;
using KvStore.Protocol.V1;

namespace KvStore.Client.Tests;

public sealed class InitialMapFetcherTests
{
    [Fact]
    public async Task Only_one_endpoint_is_dialled_if_it_answers() =>
        Assert.Equal(["a"], await DialledAsync(Task.FromResult<Failure?>(null)));

    [Fact]
    public async Task The_others_are_dialled_if_the_first_fails() => Assert.Equal(["a", "b", "c"],
        await DialledAsync(Task.FromResult<Failure?>(new Failure(ErrorCode.Unavailable, "refused"))));

    [Fact]
    public async Task Only_the_second_endpoint_is_dialled_if_the_first_refuses()
    {
        var requests = await Fetcher(new ManualTimeProvider()).AskAsync(["a", "b", "c"],
            address => Task.FromResult(address == "a" ? new Failure(ErrorCode.Unavailable, "refused") : null));

        Assert.Equal(2, requests.Count);
    }

    [Fact]
    public async Task Only_one_endpoint_is_dialled_if_it_is_as_slow_as_on_a_busy_machine()
    {
        var (time, answer) = (new ManualTimeProvider(), new TaskCompletionSource<Failure?>());
        var asking = Fetcher(time).AskAsync(["a", "b", "c"], _ => answer.Task);

        time.AdvanceTo(TimeSpan.FromMilliseconds(900));
        answer.SetResult(null);

        _ = Assert.Single(await asking);
    }

    [Theory]
    [InlineData(5, 10, 1250)]
    [InlineData(60, 60, 1500)]
    [InlineData(5, 1, 250)]
    public async Task The_others_are_dialled_if_the_first_hangs(int connectSeconds, int callSeconds, int afterMs)
    {
        var time = new ManualTimeProvider();
        var asking = Fetcher(time, connectSeconds, callSeconds)
            .AskAsync(["a", "b", "c"], _ => new TaskCompletionSource<Failure?>().Task);

        time.AdvanceTo(TimeSpan.FromMilliseconds(afterMs));

        Assert.Equal(3, (await asking.WaitAsync(TimeSpan.FromMinutes(1))).Count);
    }

    [Fact]
    public async Task A_client_with_slow_endpoints_keeps_its_turn_until_any_request_completes()
    {
        var turns = new DialLimiter(1);
        var answer = new TaskCompletionSource<Failure?>();

        await new InitialMapFetcher(TimeSpan.FromSeconds(1), turns).AskAsync(["a", "b", "c"],
            address => address == "b" ? answer.Task : new TaskCompletionSource<Failure?>().Task);

        Assert.False(await turns.TryTakeAsync(() => Task.CompletedTask));
        answer.SetResult(null);
        Assert.True(await turns.TryTakeAsync(() => new TaskCompletionSource().Task).WaitAsync(TimeSpan.FromMinutes(1)));
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 1)]
    public async Task Only_a_successful_contact_makes_other_clients_wait_longer(bool succeeds, int expectedPeriods)
    {
        var turns = new DialLimiter(1);
        var answer = new TaskCompletionSource<Failure?>();
        await new InitialMapFetcher(TimeSpan.FromSeconds(1), turns).AskAsync(["a", "b"], _ => answer.Task);
        var nextClient = turns.TryTakeAsync(() => new TaskCompletionSource().Task);
        var periods = 0;

        await turns.TryTakeAsync(() =>
        {
            periods++;
            answer.TrySetResult(succeeds ? null : new Failure(ErrorCode.Unavailable, "refused"));
            return nextClient;
        });

        Assert.Equal(expectedPeriods, periods);
    }

    private static InitialMapFetcher Fetcher(TimeProvider time, int connectSeconds = 5, int callSeconds = 10) =>
        new(TimeSpan.FromSeconds(connectSeconds), new DialLimiter(1))
        {
            CallTimeout = TimeSpan.FromSeconds(callSeconds), Timers = time,
        };

    private static async Task<List<string>> DialledAsync(Task<Failure?> answer)
    {
        var dialled = new List<string>();
        await new InitialMapFetcher(TimeSpan.FromSeconds(1), new DialLimiter(1)).AskAsync(["a", "b", "c"], address =>
        {
            dialled.Add(address);
            return answer;
        });
        return dialled;
    }
}
