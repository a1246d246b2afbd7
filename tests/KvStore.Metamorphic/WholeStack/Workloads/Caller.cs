using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Makes the calls of one client, and checks that each ends in time and only with a permitted error.</summary>
/// <param name="bound">How long a successful call may take while all groups have a quorum.</param>
internal sealed class Caller(StackWorld world, KvClient client, string name, TimeSpan bound)
{
    public KvClient Client => client;

    /// <summary>Returns the caller for an operation that the SDK polls, and that may wait this long.</summary>
    public Caller Allowing(TimeSpan wait) => new(world, client, name, bound + wait);

    /// <summary>Makes a call without a result.</summary>
    public Task<Attempt<bool>> DoAsync(string what, Func<Task> call, Func<KvException, bool>? isAnswer = null) =>
        TryAsync(what, async () =>
        {
            await call();
            return true;
        }, isAnswer);

    /// <param name="isAnswer">Selects the errors that a healthy cluster may return.</param>
    public async Task<Attempt<T>> TryAsync<T>(string what, Func<Task<T>> call, Func<KvException, bool>? isAnswer = null)
    {
        var (began, calledAt) = (world.Now, world.Clock.Now.Nanoseconds);
        var (value, error) = (default(T), default(KvException));
        try
        {
            value = await call();
        }
        catch (KvException e)
        {
            error = e;
        }
        string Describe() => $"{what} of {name} {(error is null ? "returned" : "failed")} after "
            + $"{(world.Now - began).TotalSeconds:F3} s{(error is null ? "" : $" ({error.Outcome}: {error.Message})")}";
        world.Log(Describe);
        // A write cannot be repeated if an attempt was lost and its session has been evicted, but it must end in time.
        if (error is null or KvSessionExpiredException { OutcomeUnknown: true } || isAnswer?.Invoke(error) == true)
        {
            if (world.Now - began > bound) world.Primary.Progress.Check(Describe(), began, bound);
        }
        else if (error is { IsTransient: true } or KvSessionExpiredException or { Reason: KvErrorReason.Standby })
            world.Primary.Progress.Check(Describe(), began: null, ProgressCheck.CallBound);
        else world.Findings.Report("unexpected error", $"{Describe()}: {error}");
        return new Attempt<T>(value!, error, calledAt, world.Clock.Now.Nanoseconds);
    }
}

/// <summary>The outcome of a call. The times are in nanoseconds.</summary>
internal readonly record struct Attempt<T>(T Value, KvException? Error, long Call, long Return)
{
    public bool IsDone => Error is null;
}
