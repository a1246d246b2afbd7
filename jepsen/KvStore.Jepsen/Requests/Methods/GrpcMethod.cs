using System.Buffers.Binary;
using System.Globalization;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Jepsen.Requests.Generation;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Jepsen.Requests.Methods;

/// <summary>A method of the native API, of the etcd API or of gRPC reflection.</summary>
internal sealed class GrpcMethod(MethodDescriptor method, string[] traits)
    : ApiMethod(NameOf(method), method.Service.FullName, traits)
{
    private const int PrefixBytes = 5;

    private static readonly string[] OptionalHeaders =
    [
        CallHeaders.Node, CallHeaders.WatchGroup, CallHeaders.Bulk, CallHeaders.ClusterId, CallHeaders.Generation,
        CallHeaders.FollowerFence, "kvstore-client", "hasleader", "tracestate",
    ];

    /// <summary>etcd returns these errors with the status UNKNOWN, so its clients expect that.</summary>
    private static readonly string[] EtcdUnknownErrors =
        ["election: not leader", "election: no leader", "field must be provided", "mutex: session is expired"];

    private readonly bool _hasLocation = ProtobufMessages.HasLocation(method.InputType, []);

    public static string NameOf(MethodDescriptor method) => $"/{method.Service.FullName}/{method.Name}";

    /// <param name="error">The native error, which the JSON gateway and some errors of the etcd API lack.</param>
    public static Result Classify(StatusCode status, string message, Error? error) => new(status switch
    {
        StatusCode.OK => Outcome.Succeeded,
        StatusCode.Unknown when EtcdUnknownErrors.Any(message.Contains) => Outcome.Refused,
        StatusCode.Internal or StatusCode.Unknown or StatusCode.DataLoss => Outcome.Faulty,
        StatusCode.Unimplemented when message.EndsWith("is unimplemented.", StringComparison.Ordinal) => Outcome.Faulty,
        _ when error is not null => error.OutcomeUnknown ? Outcome.Unknown : Outcome.Refused,
        StatusCode.DeadlineExceeded or StatusCode.Unavailable or StatusCode.Cancelled => Outcome.Unknown,
        _ => Outcome.Refused,
    }, $"{status}: {message}");

    public override Request Generate(Draw draw)
    {
        List<IMessage> messages = [.. (method.IsClientStreaming ? draw.Elements() : [0])
            .Select(_ => ProtobufMessages.Generate(method.InputType, draw))];
        var corrupts = !_hasLocation && draw.Corrupts() && draw.OneIn(2);
        var request = RequestOf(messages, bytes => corrupts ? Extremes.Corrupt(bytes, draw.Random) : bytes);
        request.Headers.AddRange(OptionalHeaders.Where(name => (draw.IncludesOptional() && draw.OneIn(4))
            || (name == CallHeaders.FollowerFence && IsDisruptive)).Select(name => Header(name, draw)));
        request = request with { StaysOpen = method.IsClientStreaming && draw.OneIn(2), IsCorrupted = corrupts };
        if (MayWait && draw.OneIn(2)) return request with { Patience = TimeSpan.FromMilliseconds(150) };
        if (!MayWait && draw.OneIn(10)) return request;
        var milliseconds = draw.IsExtreme() ? draw.Random.Next(1, 10) : MayWait ? 200 : 2000;
        request.Headers.Add(("grpc-timeout", $"{milliseconds}m"));
        return request with { Deadline = TimeSpan.FromMilliseconds(milliseconds) };
    }

    public Request RequestOf(IReadOnlyList<IMessage> messages, Func<byte[], byte[]>? change = null)
    {
        using var body = new MemoryStream();
        var prefix = new byte[PrefixBytes];
        foreach (var bytes in messages.Select(message => message.ToByteArray()).Select(change ?? (bytes => bytes)))
        {
            BinaryPrimitives.WriteInt32BigEndian(prefix.AsSpan(1), bytes.Length);
            body.Write(prefix);
            body.Write(bytes);
        }
        return new(HttpMethod.Post, Name, body.ToArray(), "application/grpc")
        {
            Messages = messages, Headers = [("te", "trailers")],
        };
    }

    public override Result Read(Response response, Fields fields, Random random)
    {
        var messages = MessagesOf(response);
        foreach (var message in messages) ProtobufMessages.Collect(message, fields, random);
        if (messages.SelectMany(ErrorsOf).FirstOrDefault(each => each?.Code == ErrorCode.Internal) is { } inStream)
            return new(Outcome.Faulty, $"{inStream}");
        if (!response.Headers.TryGetValue("grpc-status", out var status))
            return response.IsComplete ? new(Outcome.Faulty, $"HTTP {response.Status} without a gRPC status")
                : new(messages.Count > 0 ? Outcome.Succeeded : Outcome.Unknown, "abandoned");
        var error = response.Headers.GetValueOrDefault("kvstore-error-bin") is { } text
            ? Error.Parser.ParseFrom(Convert.FromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='))) : null;
        var result = Classify((StatusCode)int.Parse(status, CultureInfo.InvariantCulture),
            Uri.UnescapeDataString(response.Headers.GetValueOrDefault("grpc-message", "")), error);
        // gRPC specifies the status INTERNAL for a request that cannot be parsed.
        if (response.Request.IsCorrupted
            && result.Detail.Contains("not well-formed protobuf", StringComparison.Ordinal))
            result = result with { Outcome = Outcome.Refused };
        return messages.Count > 0 && result.Outcome != Outcome.Faulty
            ? result with { Outcome = Outcome.Succeeded } : result;
    }

    public List<IMessage> MessagesOf(Response response)
    {
        List<IMessage> messages = [];
        for (var rest = response.Body.AsSpan(); response.Status == 200 && rest.Length >= PrefixBytes;)
        {
            var end = PrefixBytes + BinaryPrimitives.ReadInt32BigEndian(rest[1..]);
            if (end > rest.Length) break;
            messages.Add(method.OutputType.Parser.ParseFrom(rest[PrefixBytes..end]));
            rest = rest[end..];
        }
        return messages;
    }

    private static IEnumerable<Error?> ErrorsOf(IMessage message) => message switch
    {
        SessionResponse session => session.Results.Select(result => result.Error),
        WatchResponse watch => watch.Updates.Select(update => update.Ended?.Error),
        _ => [message.Descriptor.FindFieldByName("error")?.Accessor.GetValue(message) as Error],
    };
}
