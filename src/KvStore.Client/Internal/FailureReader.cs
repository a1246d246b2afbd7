using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal.Transport;
using KvStore.Protocol;
using KvStore.Protocol.Tls;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>Converts the exception of a failed gRPC call to a <see cref="Failure"/>.</summary>
internal static class FailureReader
{
    public const string ErrorTrailer = "kvstore-error-bin";

    private static string UpgradeAdvice =>
        "a node runs an earlier release, which does not support this call; upgrade all nodes to release "
        + typeof(FailureReader).Assembly.GetName().Version?.ToString(3);

    public static Failure Read(Exception exception, string address)
    {
        if (exception is not RpcException call)
            return new Failure(ErrorCode.Unavailable, $"{address}: {exception.Message}")
            {
                OutcomeUnknown = true, Cause = exception,
            };
        if (call.Status.DebugException is SignInException { InnerException: { } refusal })
            return Read(refusal, address) with { OutcomeUnknown = false };
        if (call.Trailers.Get(CallHeaders.OtherCluster) is not null)
            return new Failure(ErrorCode.Unavailable, $"{address}: {call.Status.Detail}") { IsOtherCluster = true };
        if (call.Trailers.Get(ErrorTrailer) is { } trailer)
        {
            try
            {
                return Failure.From(Error.Parser.ParseFrom(trailer.ValueBytes));
            }
            catch (InvalidProtocolBufferException malformed)
            {
                return new Failure(ErrorCode.Internal,
                    $"{address}: the error details cannot be parsed: {malformed.Message}")
                {
                    OutcomeUnknown = true, Cause = exception,
                };
            }
        }
        return FromStatus(call, address);
    }

    private static Failure FromStatus(RpcException call, string address)
    {
        var message = $"{address}: {call.Status.StatusCode}: {Describe(call)}";
        return call.StatusCode switch
        {
            StatusCode.PermissionDenied or StatusCode.Unauthenticated =>
                new(ErrorCode.Unspecified, message) { Cause = call, Denied = true },
            StatusCode.Unimplemented when IsUnknownToNode(call) =>
                new(ErrorCode.Internal, $"{address}: {UpgradeAdvice}") { Cause = call },
            StatusCode.Unimplemented => new(ErrorCode.Internal, message) { Cause = call },
            StatusCode.InvalidArgument => new(ErrorCode.InvalidArgument, message) { Cause = call },
            StatusCode.ResourceExhausted =>
                new(ErrorCode.ResourceExhausted, message) { Cause = call, OutcomeUnknown = true },
            StatusCode.DeadlineExceeded =>
                new(ErrorCode.DeadlineExceeded, message) { Cause = call, OutcomeUnknown = true },
            _ => new(ErrorCode.Unavailable, message) { Cause = call, OutcomeUnknown = !NodeChannel.NeverSent(call) },
        };
    }

    /// <summary>A proxy's 404 has the same status, but not the text of the nodes' gRPC library.</summary>
    private static bool IsUnknownToNode(RpcException call) =>
        call.Status.Detail is "Method is unimplemented." or "Service is unimplemented.";

    private static string Describe(RpcException call)
    {
        var innermost = call.Status.DebugException;
        while (innermost?.InnerException is { } inner) innermost = inner;
        if (innermost is System.Net.Sockets.SocketException or UntrustedNodeException) return innermost.Message;
        return call.Status.DebugException
            is HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError }
            ? $"the TLS handshake failed; check whether the node's Tls setting is off ({innermost!.Message})"
            : call.Status.Detail;
    }
}
