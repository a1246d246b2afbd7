namespace KvStore.Protocol;

/// <summary>
/// Adds the cluster id to every request, and removes two optional headers that the gRPC client adds and nodes do not
/// read. .NET's HTTP/2 client does not use HPACK's dynamic table, so every call would carry both values in full.
/// </summary>
/// <param name="clusterId">Returns the id, or an empty string while it is not known. Null sends no id.</param>
internal sealed class RequestHeaderHandler(Func<string>? clusterId) : DelegatingHandler
{
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        request.Headers.Remove("grpc-accept-encoding");
        request.Headers.Remove("User-Agent");
        if (clusterId?.Invoke() is { Length: > 0 } id)
            request.Headers.TryAddWithoutValidation(CallHeaders.ClusterId, id);
        return base.SendAsync(request, cancellationToken);
    }
}
