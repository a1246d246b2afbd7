using KvStore.Server.Memory;
using KvStore.Server.Requests;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Makes a node reserve memory for each message that it receives on behalf of a client from another node, before it
/// reads the message. Until then, flow control keeps the message at the other node.
/// </summary>
internal sealed class ForwardedResponses : DelegatingHandler
{
    /// <summary>
    /// The reservation to charge. It is async-local, because the options of a gRPC call cannot carry an object to the
    /// HTTP handler.
    /// </summary>
    private static readonly AsyncLocal<Reservation?> Current = new();

    /// <summary>
    /// From now on, charges the responses to all gRPC calls that the current async method starts to the reservation of
    /// the given client call.
    /// </summary>
    public static void ChargeTo(RequestContext context) => Current.Value = context.Memory.Response;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        var memory = Current.Value;
        var response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
        if (memory is null) return response;
        var received = response.Content;
        var body = await received.ReadAsStreamAsync(cancellationToken).ConfigureAwait(false);
        response.Content = new StreamContent(new ForwardedMessageStream(body, memory));
        response.Content.Headers.ContentType = received.Headers.ContentType;
        return response;
    }
}
