namespace KvStore.Node.Forwarding;

/// <summary>Supplies the threads and the handlers for forwarded calls.</summary>
internal interface IForwardingHost
{
    /// <summary>
    /// Runs the work on a thread that may serve requests, after the requests that already wait for such a thread.
    /// </summary>
    void Defer(Action work);

    /// <summary>Starts to serve a call, which must eventually get a reply. It must not throw.</summary>
    void Serve(IncomingCall call);
}
