using Google.Protobuf;
using Grpc.Core;
using KvStore.Node.Measures;
using KvStore.Server.Methods;
using KvStore.Server.Pipeline;

namespace KvStore.Server.Etcd.Metrics;

/// <summary>Counts the calls of one method of the etcd API. Thread-safe.</summary>
internal sealed class MethodCounts(ApiMethod method)
{
    private readonly long[] _handled = new long[Enum.GetValues<StatusCode>().Length];
    private long _started, _receivedBytes, _sentBytes;

    public ApiMethod Method => method;
    public DurationHistogram Durations { get; } = new();
    public long Started => Interlocked.Read(ref _started);
    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);
    public long SentBytes => Interlocked.Read(ref _sentBytes);

    /// <summary>
    /// The number of calls in progress. Finished calls are read before started calls, so the result is never negative.
    /// </summary>
    public long Running => -Enum.GetValues<StatusCode>().Sum(Handled) + Started;

    public long Handled(StatusCode code) => Interlocked.Read(ref _handled[(int)code]);

    /// <summary>Counts the start of a call, and returns the timestamp for <see cref="End"/>.</summary>
    public long Begin()
    {
        Interlocked.Increment(ref _started);
        return Ambient.Time.GetTimestamp();
    }

    public void End(long began, StatusCode code)
    {
        Durations.Add(Ambient.Time.GetElapsedTime(began));
        Interlocked.Increment(ref _handled[(int)code]);
    }

    /// <summary>Returns the method with marshallers that count the bytes of its messages.</summary>
    public Method<TRequest, TResponse> CountingBytes<TRequest, TResponse>(Method<TRequest, TResponse> plain) =>
        new(plain.Type, plain.ServiceName, plain.Name,
            Marshallers.Create(plain.RequestMarshaller.ContextualSerializer, context =>
            {
                Interlocked.Add(ref _receivedBytes, context.PayloadLength);
                return plain.RequestMarshaller.ContextualDeserializer(context);
            }),
            Marshallers.Create(
                (response, context) =>
                    Interlocked.Add(ref _sentBytes, LargeBufferWriter.Serialize((IMessage)response!, context)),
                plain.ResponseMarshaller.ContextualDeserializer));
}
