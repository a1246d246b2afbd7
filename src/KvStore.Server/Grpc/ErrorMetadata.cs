using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Requests;

namespace KvStore.Server.Grpc;

/// <summary>
/// Makes the status message and the error details of a failed call fit its receiver, which would otherwise report a
/// broken connection instead. A message is shortened, but a field that programs parse is kept whole or omitted.
/// </summary>
internal static class ErrorMetadata
{
    /// <summary>
    /// With the other headers, this fits the 4 KiB buffer of nginx. The gRPC clients of most languages accept 8 KiB.
    /// </summary>
    public const int ClientBytesMax = 3600;

    /// <summary>
    /// A forwarding node may answer over HTTP, so it gets all fields. Without Base64, they still fit a peer frame.
    /// </summary>
    public const int NodeBytesMax = 20_000;

    private static readonly int[] MessageSizes = [1024, 256];

    /// <summary>The fields in the order in which they are given up. A client can look up the range itself.</summary>
    private static readonly Action<Error>[] Omissions =
    [
        static _ => { },
        static error => (error.Range, error.RangeKeyspace) = (null, ""),
        static error => error.Key = error.OtherKey = ByteString.Empty,
        static error => error.IndexValues = "",
        static error => error.Index = "",
    ];

    /// <summary>
    /// Returns the status and trailers for a handler's exception, or null if the call was cancelled or closed. An error
    /// that cannot be formatted becomes an internal error, so that the caller always gets an answer.
    /// </summary>
    public static RpcException? Of(Exception failure, RequestContext context, int bytesMax)
    {
        var error = context.Confine(failure) ?? (failure as NodeException)?.Error;
        try
        {
            var whole = error is null ? failure as RpcException : Errors.ToRpc(error);
            return whole is null ? null : Fit(whole, bytesMax);
        }
        catch (Exception e)
        {
            var outcomeUnknown = error?.OutcomeUnknown ?? context.Method.MayWrite;
            return Errors.ToRpc(context.Report(NodeError.Unexpected(e, outcomeUnknown)));
        }
    }

    /// <summary>Returns the same exception if it fits.</summary>
    public static RpcException Fit(RpcException failure, int bytesMax)
    {
        // HTTP/2 forbids a header value that starts or ends with a space.
        var message = failure.Status.Detail?.Trim(' ') ?? "";
        var details = failure.Trailers.GetValueBytes(Errors.Trailer);
        if (message == failure.Status.Detail && SizeOf(message, details?.Length ?? 0) <= bytesMax) return failure;
        if (details is null) return Replace(failure, ErrorText.Shorten(message, bytesMax), null);
        var error = Error.Parser.ParseFrom(details);
        var wholeMessage = error.Message;
        foreach (var omit in Omissions)
        {
            omit(error);
            foreach (var size in MessageSizes)
            {
                var shortened = ErrorText.Shorten(message, size);
                error.Message = ErrorText.Shorten(wholeMessage, size);
                if (SizeOf(shortened, error.CalculateSize()) <= bytesMax) return Replace(failure, shortened, error);
            }
        }
        throw new InvalidOperationException("The error has a field without a size limit that cannot be omitted.");
    }

    public static int SizeOf(string message, int detailBytes) => ErrorText.SizeOf(message) + (detailBytes + 2) / 3 * 4;

    private static RpcException Replace(RpcException failure, string message, Error? details)
    {
        Metadata trailers = [.. failure.Trailers.Where(trailer => trailer.Key != Errors.Trailer)];
        if (details is not null) trailers.Add(Errors.Trailer, details.ToByteArray());
        return new RpcException(new Status(failure.StatusCode, message), trailers);
    }
}
