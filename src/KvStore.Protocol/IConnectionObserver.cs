namespace KvStore.Protocol;

/// <summary>
/// Receives a notification of whether each request on a channel reached its node. The observer also chooses the
/// timeouts for opening connections.
/// </summary>
internal interface IConnectionObserver
{
    /// <summary>The time allowed for a connection that this request opens; null selects the default.</summary>
    TimeSpan? DialLimit(HttpRequestMessage request);

    /// <summary>The time within which the other side must send its first bytes; null means no limit.</summary>
    TimeSpan? FirstReplyLimit(HttpRequestMessage request);

    void Answered(HttpResponseMessage response);

    void Failed(HttpRequestException failure);
}
