namespace KvStore.Node;

/// <summary>Collects the results of several batches of one caller, so that they leave in one message.</summary>
internal interface IResponseBuffer
{
    /// <summary>Starts to send the collected results. It must be quick and must not throw.</summary>
    void Flush();
}
