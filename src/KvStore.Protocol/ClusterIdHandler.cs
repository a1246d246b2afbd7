namespace KvStore.Protocol;

/// <summary>Adds the cluster id to every request.</summary>
/// <param name="clusterId">Returns the id, or an empty string while it is not known.</param>
internal sealed class ClusterIdHandler(Func<string> clusterId) : DelegatingHandler
{
    protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        if (clusterId() is { Length: > 0 } id) request.Headers.TryAddWithoutValidation(CallHeaders.ClusterId, id);
        return base.SendAsync(request, cancellationToken);
    }
}
