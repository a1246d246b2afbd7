namespace KvStore.Node.Calls;

/// <summary>
/// Combines the steps of a call that changes state several times, or that waits after a change. The error of a step
/// describes only that step, so it must not tell the caller that the whole call had no effect.
/// </summary>
internal static class CallSteps
{
    /// <summary>Awaits a step that follows an effect of the same call. Its error has an unknown outcome.</summary>
    /// <param name="step">The later step.</param>
    /// <param name="hasEffect">False if the earlier steps turned out to change nothing.</param>
    public static async Task AfterEffect(this Task step, bool hasEffect = true)
    {
        try
        {
            await step;
        }
        catch (NodeException e) when (hasEffect)
        {
            throw new NodeException(e.Error with { OutcomeUnknown = true });
        }
    }

    /// <inheritdoc cref="AfterEffect(Task, bool)"/>
    public static async Task<T> AfterEffect<T>(this Task<T> step, bool hasEffect = true)
    {
        await ((Task)step).AfterEffect(hasEffect);
        return await step;
    }

    /// <summary>Awaits concurrent steps. Their error denies an effect only if the error of every step does.</summary>
    public static async Task AllAsync(IReadOnlyList<Task> steps)
    {
        // Task.WhenAll could continue on the thread pool, where the simulator cannot schedule it.
        const ConfigureAwaitOptions quietly =
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;
        foreach (var step in steps) await step.ConfigureAwait(quietly);
        var hasEffect =
            steps.Any(step => step.Exception?.InnerException is not NodeException { Error.OutcomeUnknown: false });
        foreach (var step in steps) await step.AfterEffect(hasEffect);
    }

    /// <inheritdoc cref="AllAsync(IReadOnlyList{Task})"/>
    public static async Task<List<T>> AllAsync<T>(IEnumerable<Task<T>> steps)
    {
        var (started, results) = (steps.ToList(), new List<T>());
        await AllAsync((IReadOnlyList<Task>)started);
        foreach (var step in started) results.Add(await step);
        return results;
    }
}
