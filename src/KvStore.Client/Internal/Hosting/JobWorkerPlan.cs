namespace KvStore.Client.Internal.Hosting;

/// <summary>The parts in which the hosted workers of queues and schedulers differ.</summary>
/// <param name="Kind">"queue" or "scheduler".</param>
/// <param name="Name">The name of the queue or the scheduler.</param>
/// <param name="Category">The category of the log messages.</param>
/// <param name="Concurrency">The number of jobs that run at a time.</param>
/// <param name="Take">Waits for a job.</param>
/// <param name="Handler">Resolves the application's handler in the scope of one attempt.</param>
internal sealed record JobWorkerPlan<TJob>(string Kind, string Name, string Category, int Concurrency,
    Func<CancellationToken, Task<TJob>> Take, Func<IServiceProvider, Func<TJob, CancellationToken, Task>> Handler)
{
    /// <summary>Runs before the first job is taken, and again until it succeeds or fails permanently.</summary>
    public Func<CancellationToken, Task> Prepare { get; init; } = _ => Task.CompletedTask;
}
