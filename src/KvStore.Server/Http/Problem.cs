extern alias sdk;
using System.Globalization;
using System.Text.Json;
using Grpc.Core;
using KvStore.Node;
using KvStore.Server.Http.Json;
using KvStore.Server.Requests;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.WebUtilities;
using sdk::KvStore.Client;

namespace KvStore.Server.Http;

/// <summary>An error in the form of RFC 9457, Problem Details for HTTP APIs.</summary>
internal sealed record Problem(NodeError Error)
{
    public Problem(NodeErrorCode code, string message) : this(new NodeError(code, message))
    {
    }

    public int Status { get; init; } = StatusOf(Error);

    /// <summary>Returns the problem for an exception, or null if the exception is not an expected failure.</summary>
    public static Problem? Of(Exception failure, bool mayWrite, HttpBackend backend) => failure switch
    {
        ProblemException own => own.Problem,
        BadHttpRequestException bad => new(NodeErrorCode.InvalidArgument, bad.Message) { Status = bad.StatusCode },
        _ when Errors.Of(failure) is { } error => Of(error),
        RpcException rpc =>
            new(new NodeError(CodeOf(rpc.StatusCode), rpc.Status.Detail) { OutcomeUnknown = mayWrite }),
        KvException { Reported: { } reported } client =>
            Of(Errors.FromProto(reported) with { Message = client.Message, OutcomeUnknown = client.OutcomeUnknown }),
        KvException client => new(new NodeError(CodeOf(client), client.Message)
        {
            Reason = (NodeErrorReason)client.Reason, OutcomeUnknown = client.OutcomeUnknown,
        }),
        OperationCanceledException when backend.Stopping.IsCancellationRequested =>
            new(NodeError.Stopping with { OutcomeUnknown = mayWrite }),
        _ => null,
    };

    /// <summary>Writes the problem as the response, or as the last event of a stream that has started.</summary>
    public void Send(RouteExchange exchange)
    {
        var body = JsonOutput.Serialize(json => WriteMembers(json, exchange.Method));
        if (exchange is HttpExchange { Http.Response: { HasStarted: true } stream })
        {
            EventStream.Write(stream, "error", id: null, body.Span);
            return;
        }

        var headers = exchange.ResponseHeaders;
        exchange.Status = Status;
        headers.ContentType = "application/problem+json";
        if (Status == StatusCodes.Status401Unauthorized) headers.WWWAuthenticate = "Bearer";
        if (Status is StatusCodes.Status429TooManyRequests or StatusCodes.Status503ServiceUnavailable)
            headers.RetryAfter =
                Math.Max(1, Math.Ceiling(Error.RetryAfter.TotalSeconds)).ToString(CultureInfo.InvariantCulture);
        exchange.Write(body);
    }

    /// <summary>Replaces the errors that concern ranges, groups and sessions, which HTTP clients do not know.</summary>
    private static Problem Of(NodeError error) => new(error.Code switch
    {
        NodeErrorCode.NotLeader or NodeErrorCode.EpochNotMatch => error with { Code = NodeErrorCode.Unavailable },
        NodeErrorCode.SessionExpired => new NodeError(NodeErrorCode.FailedPrecondition,
            "the idempotency key has been used with a higher Idempotency-Sequence, so the result of this request is "
            + "no longer stored") { OutcomeUnknown = true },
        NodeErrorCode.LeaseElsewhere => new NodeError(NodeErrorCode.FailedPrecondition,
            "the lease cannot hold this lock; grant a lease with the lock's name in the member \"lock\""),
        _ => error,
    });

    private static NodeErrorCode CodeOf(StatusCode status) => status switch
    {
        StatusCode.InvalidArgument => NodeErrorCode.InvalidArgument,
        StatusCode.ResourceExhausted => NodeErrorCode.ResourceExhausted,
        StatusCode.DeadlineExceeded => NodeErrorCode.DeadlineExceeded,
        StatusCode.Unavailable or StatusCode.Cancelled => NodeErrorCode.Unavailable,
        _ => NodeErrorCode.Internal,
    };

    /// <summary>Classifies an error that the SDK has found itself, rather than received from a node.</summary>
    private static NodeErrorCode CodeOf(KvException failure) => failure switch
    {
        KvInvalidArgumentException => NodeErrorCode.InvalidArgument,
        KvNotFoundException => NodeErrorCode.NotFound,
        KvLeaseNotFoundException => NodeErrorCode.LeaseNotFound,
        KvLockNotFoundException => NodeErrorCode.LockNotFound,
        KvFencedException => NodeErrorCode.Fenced,
        KvPreconditionFailedException => NodeErrorCode.FailedPrecondition,
        KvPermissionDeniedException => NodeErrorCode.PermissionDenied,
        KvResourceExhaustedException => NodeErrorCode.ResourceExhausted,
        KvTimeoutException => NodeErrorCode.DeadlineExceeded,
        { IsTransient: true } => NodeErrorCode.Unavailable,
        _ => NodeErrorCode.Internal,
    };

    private static int StatusOf(NodeError error) => error.Code switch
    {
        _ when error.Reason == NodeErrorReason.IdempotencyKeyReused => StatusCodes.Status422UnprocessableEntity,
        NodeErrorCode.InvalidArgument or NodeErrorCode.NotColocated => StatusCodes.Status400BadRequest,
        NodeErrorCode.Unauthenticated or NodeErrorCode.TokenExpired => StatusCodes.Status401Unauthorized,
        NodeErrorCode.PermissionDenied => StatusCodes.Status403Forbidden,
        NodeErrorCode.NotFound or NodeErrorCode.LeaseNotFound or NodeErrorCode.LockNotFound =>
            StatusCodes.Status404NotFound,
        NodeErrorCode.FailedPrecondition or NodeErrorCode.Fenced or NodeErrorCode.FutureRevision =>
            StatusCodes.Status409Conflict,
        NodeErrorCode.Compacted => StatusCodes.Status410Gone,
        NodeErrorCode.ResourceExhausted
            when error.Reason is not (NodeErrorReason.DiskFull or NodeErrorReason.MemoryFull) =>
            StatusCodes.Status429TooManyRequests,
        NodeErrorCode.ResourceExhausted or NodeErrorCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
        NodeErrorCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        NodeErrorCode.QuotaExceeded => StatusCodes.Status507InsufficientStorage,
        _ => StatusCodes.Status500InternalServerError,
    };

    public void WriteMembers(Utf8JsonWriter json, string method)
    {
        json.WriteString("title", ReasonPhrases.GetReasonPhrase(Status));
        json.WriteNumber("status", Status);
        json.WriteString("detail", RequestTerms.Reword(Error.Message, method));
        json.WriteString("code", JsonNamingPolicy.SnakeCaseUpper.ConvertName(Error.Code.ToString()));
        if (Error.Reason > NodeErrorReason.Other)
            json.WriteString("reason", JsonNamingPolicy.SnakeCaseUpper.ConvertName(Error.Reason.ToString()));
        json.WriteBoolean("outcomeUnknown", Error.OutcomeUnknown);
        if (Error.RetryAfter > TimeSpan.Zero) json.WriteMilliseconds("retryAfterMs", Error.RetryAfter);
        if (Error.CurrentValue is { } current) json.WriteInteger("currentValue", current);
        if (Error.Index is { } index) json.WriteString("index", index);
        if (Error.IndexValues is not { } values) return;
        json.WritePropertyName("indexValues");
        json.WriteRawValue(values);
    }
}
