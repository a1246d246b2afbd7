namespace KvStore.Client;

/// <summary>
/// Background work that runs on one instance of an application at a time. Register it with
/// <see cref="KvStoreSingletonServices.AddKvStoreSingleton"/>.
/// </summary>
public interface IKvSingletonWorker
{
    /// <summary>
    /// Does the work while this instance is the leader. If the method returns, the instance stays the leader and does
    /// not call it again during that leadership. If it throws, the instance logs the exception and resigns, so that the
    /// work restarts on any instance.
    /// </summary>
    /// <param name="fence">The fence to pass in <see cref="KvWriteOptions.Fence"/>. A paused process can outlive its
    /// leadership, and the fence makes the cluster reject its writes.</param>
    /// <param name="cancellationToken">A token that is cancelled when the leadership is lost or the host stops.</param>
    Task RunAsync(KvFence fence, CancellationToken cancellationToken);
}
