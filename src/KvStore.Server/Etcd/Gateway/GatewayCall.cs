using Grpc.Core;
using KvStore.Server.Grpc;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Etcd.Gateway;

/// <summary>Presents a request to the JSON gateway as a gRPC call.</summary>
internal sealed class GatewayCall : ServerCallContext
{
    private const string MetadataPrefix = "Grpc-Metadata-";
    /// <summary>The only metadata that the etcd API defines.</summary>
    private static readonly string[] Known = ["authorization", "token", "hasleader"];

    public GatewayCall(string method, HttpContext http)
    {
        UserState[EndableCall.HttpContextKey] = http;
        var headers = http.Request.Headers;
        foreach (var name in Known)
        {
            if (headers.TryGetValue(MetadataPrefix + name, out var prefixed)) headers[name] = prefixed;
            if (headers.TryGetValue(name, out var value)) RequestHeadersCore.Add(name, value.ToString());
        }
        (MethodCore, HostCore, PeerCore) =
            (method, http.Request.Headers.Host.ToString(), http.Connection.RemoteIpAddress?.ToString() ?? "");
        CancellationTokenCore = http.RequestAborted;
    }

    protected override string MethodCore { get; }
    protected override string HostCore { get; }
    protected override string PeerCore { get; }
    protected override DateTime DeadlineCore => DateTime.MaxValue;
    protected override Metadata RequestHeadersCore { get; } = [];
    protected override CancellationToken CancellationTokenCore { get; }
    protected override Metadata ResponseTrailersCore { get; } = [];
    protected override AuthContext AuthContextCore => new(null, []);
    protected override Status StatusCore { get; set; }
    protected override WriteOptions? WriteOptionsCore { get; set; }

    /// <summary>The headers are sent with the first message, so that an earlier error can set the status.</summary>
    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException("Gateway calls do not propagate their context.");
}
