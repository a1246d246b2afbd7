using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Access;

/// <summary>A node's response to one request of any method.</summary>
/// <param name="Status">OK if any response was received.</param>
/// <param name="Code">The error code of the call, or of its first operation or watch.</param>
/// <param name="Bytes">The first response, or the error.</param>
internal sealed record AnyCall(StatusCode Status, ErrorCode Code, byte[] Bytes)
{
    private static readonly Marshaller<byte[]> AsTheyAre = Marshallers.Create(bytes => bytes, bytes => bytes);

    public string Text => Encoding.Latin1.GetString(Bytes);

    /// <param name="path">SERVICE/METHOD. A service without a package belongs to kvstore.v1.</param>
    public static async Task<AnyCall> MakeAsync(CallInvoker node, string path, IMessage? request,
        Metadata? headers = null)
    {
        var names = (path.Contains('.', StringComparison.Ordinal) ? path : $"kvstore.v1.{path}").Split('/');
        var method = new Method<byte[], byte[]>(MethodType.ServerStreaming, names[0], names[1], AsTheyAre, AsTheyAre);
        var options = new CallOptions(headers, DateTime.UtcNow + Patiently.Limit);
        try
        {
            if (request is WatchRequest watch) return await WatchAsync(node, watch, options);
            using var call = node.AsyncServerStreamingCall(method, null, options, request?.ToByteArray() ?? []);
            var answer = await call.ResponseStream.MoveNext() ? call.ResponseStream.Current : [];
            return Of(answer, request switch
            {
                SessionRequest => SessionResponse.Parser.ParseFrom(answer).Results[0].Error,
                LeaseKeepAliveRequest => LeaseKeepAliveResponse.Parser.ParseFrom(answer).Error,
                _ => null,
            });
        }
        catch (RpcException e)
        {
            var error = e.Trailers.GetValueBytes("kvstore-error-bin") ?? [];
            return new AnyCall(e.StatusCode, Error.Parser.ParseFrom(error).Code, error);
        }
    }

    /// <summary>
    /// Opens a watch and returns its first response. Unlike other calls, a watch needs its request stream to stay open
    /// until the response arrives.
    /// </summary>
    private static async Task<AnyCall> WatchAsync(CallInvoker node, WatchRequest request, CallOptions options)
    {
        using var call = new Watch.WatchClient(node).Watch(options);
        // If the write fails, the following read reports the error.
        await Task.WhenAny(call.RequestStream.WriteAsync(request));
        Assert.True(await call.ResponseStream.MoveNext());
        return Of(call.ResponseStream.Current.ToByteArray(), call.ResponseStream.Current.Updates[0].Ended?.Error);
    }

    private static AnyCall Of(byte[] answer, Error? error) => new(StatusCode.OK, error?.Code ?? default, answer);
}
