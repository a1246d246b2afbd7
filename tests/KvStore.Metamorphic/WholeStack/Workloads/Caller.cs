using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Makes the calls of one client, and checks that each ends in time and only with a permitted error.</summary>
/// <param name="bound">How long a successful call may take while the groups that it needs have a quorum.</param>
/// <param name="needs">The groups that the calls need, or null for all groups.</param>
internal sealed class Caller(StackWorld world, KvClient client, string name, TimeSpan bound, CallNeeds? needs = null)
{
    public KvClient Client => client;

    /// <summary>Returns the caller for an operation that the SDK polls, and that may wait this long.</summary>
    public Caller Allowing(TimeSpan wait) => new(world, client, name, bound + wait, needs);

    /// <summary>Returns the caller for calls that must also succeed while unrelated groups have no quorum.</summary>
    public Caller For(CallNeeds calls) => new(world, client, name, bound, calls);

    /// <inheritdoc cref="For(CallNeeds)"/>
    public Caller For(CallKind kind, params string[] keys) => For(CallNeeds.Of(kind, keys));

    /// <summary>Sends one request to the HTTP API of any node. See <see cref="NetworkHttp.SendAsync"/>.</summary>
    public Task<Attempt<string?>> SendAsync(HttpMethod method, string path, string body = "",
        params (string Name, string Value)[] headers)
    {
        var (site, began) = (world.Primary, world.Now);
        var node = world.Random.Pick(site.Cluster.Nodes);

        return TryAsync($"{method} {path} at node {node.Id}",
            () => new NetworkHttp(world, site).SendAsync(node, method, path, body, headers),
            error => error.IsTransient && site.Excuses.MayFailOnce(node, needs, began, error.Message));
    }

    /// <summary>Makes a call without a result.</summary>
    public Task<Attempt<bool>> DoAsync(string what, Func<Task> call, Func<KvException, bool>? isAnswer = null) =>
        TryAsync(what, async () =>
        {
            await call();
            return true;
        }, isAnswer);

    /// <param name="isAnswer">Selects the errors that are correct answers, or that a fault justifies.</param>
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

        var (progress, excuses) = (world.Primary.Progress, world.Primary.Excuses);
        // A write cannot be repeated if an attempt was lost and its session has been evicted, but it must end in time.
        if (error is null || isAnswer?.Invoke(error) == true
            || (error is KvSessionExpiredException { OutcomeUnknown: true }
                && excuses.MayHaveLostAttempt(needs, began)))
        {
            if (world.Now - began > bound) progress.Check(Describe(), began, bound, needs);
        }
        else if (error.IsTransient) progress.Check(Describe(), began: null, ProgressCheck.CallBound, needs);
        else if (!(error is KvSessionExpiredException or { Reason: KvErrorReason.Standby } && excuses.HadSwitchover()))
            world.Findings.Report("unexpected error", $"{Describe()}: {error}");
        return new Attempt<T>(value!, error, calledAt, world.Clock.Now.Nanoseconds);
    }
}

/// <summary>The outcome of a call. The times are in nanoseconds.</summary>
internal readonly record struct Attempt<T>(T Value, KvException? Error, long Call, long Return)
{
    public bool IsDone => Error is null;
}
