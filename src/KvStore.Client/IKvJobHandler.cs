using KvStore.Client.Recipes;

namespace KvStore.Client;

/// <summary>
/// Handles the jobs of a work queue. Register it with <see cref="KvStoreQueueServices.AddKvStoreQueueWorker"/>.
/// </summary>
public interface IKvJobHandler
{
    /// <summary>
    /// Handles one attempt at a job. If the method returns, the job is completed, and if it throws, the attempt has
    /// failed. To write keys exactly once, the method completes the job itself with those writes.
    /// </summary>
    /// <param name="job">The job, which the worker disposes.</param>
    /// <param name="cancellationToken">A token that is cancelled when the job is lost or the host stops.</param>
    Task HandleAsync(KvWorkItem job, CancellationToken cancellationToken);
}
