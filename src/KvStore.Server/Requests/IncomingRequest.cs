using System.IO.Pipelines;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Server.Access;
using KvStore.Server.Connections;
using KvStore.Server.Memory;

namespace KvStore.Server.Requests;

/// <summary>
/// A request as its transport has received it. All calls that serve the request share this object. A transport
/// overrides the members that it supports.
/// </summary>
internal abstract class IncomingRequest
{
    public const string ForwardedHeader = "kvstore-forwarded";

    /// <summary>Null until the caller is identified, which is skipped without access control and auditing.</summary>
    public Caller? Caller { get; set; }

    /// <summary>Whether the caller's rate limit has admitted one of the request's calls.</summary>
    public bool HasPassedRateLimit { get; set; }

    /// <summary>
    /// Whether the request's later calls may exceed the rate limit. A read of many steps needs this, because each of
    /// its retries would otherwise use up the quota with the first steps.
    /// </summary>
    public bool IsThrottledOnce { get; set; }

    public CallMemory Memory { get; set; } = CallMemory.None;

    /// <summary>Receives the request's unexpected exceptions. See <see cref="UnexpectedFailures"/>.</summary>
    public RequestFailures? Failures { get; set; }

    /// <summary>The bearer token with which the caller of a native method has signed in, or null.</summary>
    public string? Token { get; set; }

    /// <summary>
    /// Whether <see cref="Token"/> may be the cookie of the web console. No other API accepts it, because a relayed
    /// stream is authorized only by the receiving node, which does not learn the session and would miss its sign-out.
    /// </summary>
    public bool AcceptsCookie { get; set; }

    /// <summary>The timestamp at which the time limit of a route began, or null.</summary>
    public long? LimitBegan { get; set; }

    /// <summary>The leader that has served the last forwarded call of this request, if there was one.</summary>
    public (GroupId Group, NodeId Leader) ForwardedTo { get; set; }

    /// <summary>
    /// The error of a request that the admission control has refused. The admission stage sets it and returns null,
    /// because passing an exception through the stages costs more than serving a small call.
    /// </summary>
    public Exception? Refusal { get; set; }

    public bool IsForwarded => Header(ForwardedHeader) is not null;

    /// <summary>Whether the request is part of a batch that has passed the admission control.</summary>
    public virtual bool IsAdmitted => false;

    /// <summary>Cancelled when the client gives up or disconnects.</summary>
    public abstract CancellationToken Aborted { get; }

    /// <summary>Whether the transport has closed the request's streams, which then fail when they are used.</summary>
    public virtual bool IsClosed => Aborted.IsCancellationRequested;

    public virtual IPAddress? RemoteAddress => null;

    public virtual X509Certificate2? Certificate => null;

    public virtual bool HasTls => Certificate is not null;

    /// <summary>Whether the client names the scheme https, as it also does if a proxy terminates TLS.</summary>
    public virtual bool IsHttps => false;

    /// <summary>The host to which the client has connected, possibly with a port, or an empty string.</summary>
    public virtual string Host => "";

    public virtual int LocalPort => 0;

    public virtual string? ConnectionId => null;

    /// <summary>Not null if the connection is beyond its port's limit.</summary>
    public virtual ExcessConnection? Excess => null;

    public virtual ConnectionStreamLimiter? Streams => null;

    /// <summary>The reader from which the transport takes the messages of a stream, if it has one.</summary>
    public virtual PipeReader? Body => null;

    public virtual long? BodyLength => null;

    /// <summary>Returns the value of a header, or null. The name must be in lower case.</summary>
    public abstract string? Header(string name);

    /// <summary>Returns a header that only callers of the gRPC API may use, or null.</summary>
    public virtual string? CallHeader(string name) => null;

    /// <summary>Adds a trailer to the response of a gRPC call.</summary>
    public virtual void AddTrailer(string name, string value) { }

    /// <summary>Adds a header to the response of a route.</summary>
    public virtual void SetResponseHeader(string name, string value) { }

    /// <summary>Sets the value of <see cref="Errors.Trailer"/> for the case that a gRPC deadline passes.</summary>
    public virtual void ExplainDeadline(string error) { }

    /// <summary>Lets a gRPC client know that its stream is open, before the first message.</summary>
    public virtual Task BeginResponseAsync() => Task.CompletedTask;

    /// <summary>Runs the callback after the response has been sent.</summary>
    public virtual void OnCompleted(Func<object, Task> callback, object state) { }

    /// <summary>Ends the request without a response. The handler must not resume on the calling thread.</summary>
    public virtual void Abort() { }
}
