using Grpc.Core;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>
/// Presents a request to the JSON gateway as a gRPC call. The response headers are sent with the first message, so that
/// an earlier error can set the HTTP status.
/// </summary>
internal sealed class GatewayCall : InProcessCall
{
    private const string MetadataPrefix = "Grpc-Metadata-";
    /// <summary>The only metadata that the etcd API defines.</summary>
    private static readonly string[] Known = ["authorization", "token", RequireLeaderCheck.Header];

    public GatewayCall(string method, HttpContext http)
        : base(http, method, DateTime.MaxValue, http.RequestAborted)
    {
        var headers = http.Request.Headers;
        foreach (var name in Known)
        {
            if (headers.TryGetValue(MetadataPrefix + name, out var prefixed)) headers[name] = prefixed;
            if (headers.TryGetValue(name, out var value)) RequestHeadersCore.Add(name, value.ToString());
        }
    }

    protected override Metadata RequestHeadersCore { get; } = [];
}
