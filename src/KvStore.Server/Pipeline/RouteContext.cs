using Grpc.Core;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Pipeline;

/// <summary>Presents a request to the HTTP API or the console as a call.</summary>
/// <param name="token">The token with which the caller has signed in, or null.</param>
internal sealed class RouteContext(HttpContext http, string route, string? token)
    : InProcessCall(http, route, DateTime.MaxValue, http.RequestAborted)
{
    public string? Token => token;

    protected override Metadata RequestHeadersCore => Metadata.Empty;
}
