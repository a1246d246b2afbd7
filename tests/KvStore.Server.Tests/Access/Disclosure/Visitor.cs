using System.Net;
using System.Text;
using Grpc.Core;

namespace KvStore.Server.Tests.Access.Disclosure;

/// <summary>Everything that a node has returned for one request, with each byte as one character.</summary>
/// <param name="IsInvalid">Whether the request was refused as malformed.</param>
internal sealed record Reply(bool IsInvalid, string Text);

/// <summary>A restricted caller, with its connections to all nodes.</summary>
/// <param name="etcdToken">The token of an etcd user, or null to rely on the certificate.</param>
internal sealed class Visitor(UserCluster cluster, string name, string certificate, string? etcdToken = null)
{
    /// <summary>How long a call that may never end is observed. This affects only how much a run covers.</summary>
    private static readonly TimeSpan Observation = TimeSpan.FromMilliseconds(400);

    private static readonly Marshaller<byte[]> Raw = Marshallers.Create(bytes => bytes, bytes => bytes);

    private readonly CallInvoker[] _nodes = [.. cluster.Homes.Select((_, node) => cluster.Dial(certificate, node))];
    private readonly HttpClient _http = cluster.Http(certificate);

    public string Name => name;

    /// <summary>Whether it administers the cluster, which its random changes would destroy.</summary>
    public bool OnlyReads { get; init; }

    public async Task<Reply> CallAsync(IMethod wire, byte[] request, bool mayNeverEnd, RequestValues values)
    {
        Metadata headers = [.. HeadersOf(values).Select(header => new Metadata.Entry(header.Name, header.Value))];
        var options = new CallOptions(headers, DateTime.UtcNow + (mayNeverEnd ? Observation : Patiently.Limit));
        var method = new Method<byte[], byte[]>(MethodType.DuplexStreaming, wire.ServiceName, wire.Name, Raw, Raw);
        using var call = values.Pick(_nodes).AsyncDuplexStreamingCall(method, null, options);

        // If the node has already refused the call, the reads below report why.
        await Record.ExceptionAsync(async () =>
        {
            await call.RequestStream.WriteAsync(request);
            if (wire.Type != MethodType.DuplexStreaming) await call.RequestStream.CompleteAsync();
        });

        var text = new StringBuilder();
        try
        {
            while (await call.ResponseStream.MoveNext())
                text.Append(Encoding.Latin1.GetString(call.ResponseStream.Current));
            return new Reply(IsInvalid: false, text + TextOf(call.GetTrailers()));
        }
        catch (RpcException e)
        {
            return new Reply(e.StatusCode == StatusCode.InvalidArgument, text + e.Status.Detail + TextOf(e.Trailers));
        }
    }

    public async Task<Reply> SendAsync(HttpRequestMessage request, bool mayNeverEnd, RequestValues values)
    {
        using var limit = new CancellationTokenSource(mayNeverEnd ? Observation : Patiently.Limit);
        foreach (var header in HeadersOf(values)) request.Headers.Add(header.Name, header.Value);
        request.Version = HttpVersion.Version20;

        using var body = new MemoryStream();
        var (isInvalid, head) = (false, "");
        var failure = await Record.ExceptionAsync(async () =>
        {
            using var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, limit.Token);
            isInvalid = response.StatusCode == HttpStatusCode.BadRequest;
            head = $"{response.Headers}";
            await response.Content.CopyToAsync(body, limit.Token);
        });
        Assert.True(failure is null || mayNeverEnd, $"{request.RequestUri}: {failure}");

        return new Reply(isInvalid, head + Encoding.Latin1.GetString(body.ToArray()));
    }

    private static string TextOf(Metadata trailers) =>
        string.Concat(trailers.Select(trailer => Encoding.Latin1.GetString(trailer.ValueBytes)));

    private IEnumerable<(string Name, string Value)> HeadersOf(RequestValues values)
    {
        yield return ("kvstore-accept-leader", "1");
        if (etcdToken is not null) yield return ("token", etcdToken);
        if (!values.Includes("forwarded")) yield break;

        // Only a node may name the caller of a forwarded call.
        yield return ("kvstore-forwarded", "1");
        yield return ("kvstore-caller", "1,root,127.0.0.1,0");
    }
}
