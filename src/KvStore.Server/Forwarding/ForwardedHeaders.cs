using System.Diagnostics;
using Grpc.Core;
using KvStore.Protocol;
using KvStore.Server.Access;
using KvStore.Server.Accounts;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Forwarding;

/// <summary>The headers with which a forwarded call keeps its caller and its trace.</summary>
internal static class ForwardedHeaders
{
    /// <summary>Adds the headers as alternating names and values, followed by the further ones.</summary>
    public static void AddTo(IList<string> headers, RequestContext context, string[] further)
    {
        var caller = context.Caller;
        Add(IncomingRequest.ForwardedHeader, "1");
        if (caller.Address.Length > 0) Add(CallerAuthenticator.Header, CallerAuthenticator.TextOf(caller));
        Add(CallOrigins.Header, CallOrigins.AddressOf(CallOrigins.Of(context).Client));
        Add(CallHeaders.FollowerFence, context.Request.Header(CallHeaders.FollowerFence));
        Add(EtcdTokens.Header, caller.CreateEtcdUserHeader?.Invoke());
        if (Activity.Current is { IdFormat: ActivityIdFormat.W3C, Id: { } span } activity)
        {
            Add("traceparent", span);
            Add("tracestate", activity.TraceStateString);
        }
        foreach (var text in further) headers.Add(text);

        void Add(string name, string? value)
        {
            if (string.IsNullOrEmpty(value)) return;
            headers.Add(name);
            headers.Add(value);
        }
    }

    /// <summary>
    /// Returns the headers, deadline and cancellation token for a gRPC call, and charges its responses to the memory of
    /// the client's call.
    /// </summary>
    public static CallOptions OptionsOf(RequestContext context, params string[] further)
    {
        ForwardedResponses.ChargeTo(context);
        var (texts, headers) = (new List<string>(), new Metadata());
        AddTo(texts, context, further);
        for (var i = 0; i < texts.Count; i += 2) headers.Add(texts[i], texts[i + 1]);
        return new CallOptions(headers, context.Deadline == DateTime.MaxValue ? null : context.Deadline,
            context.CancellationToken);
    }
}
