namespace KvStore.Node.Watches;

/// <summary>The consumer of a watch, which is notified when batches are available.</summary>
public interface IWatchSink
{
    /// <summary>
    /// Called when the watch has a batch. It is not called again until <see cref="Watch.TryTake"/> has returned false.
    /// It runs on a worker of the node, so it must return immediately and must not throw.
    /// </summary>
    void OnBatchAvailable(Watch watch);
}
