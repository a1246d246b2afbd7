using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using KvStore.Jepsen.Requests.Generation;

namespace KvStore.Jepsen.Requests.Methods;

/// <summary>A method of the etcd API, called through one path of the JSON gateway.</summary>
internal sealed class GatewayMethod(string path, MethodDescriptor method, string[] traits)
    : ApiMethod(path, method.Service.FullName, traits)
{
    public override Request Generate(Draw draw)
    {
        var messages = (method.IsClientStreaming ? draw.Elements() : [0]).Select(_ =>
            Encoding.UTF8.GetBytes(JsonFormatter.Default.Format(ProtobufMessages.Generate(method.InputType, draw))));
        byte[] body =
            [.. messages.SelectMany(json => draw.Corrupts() ? Extremes.CorruptJson(json, draw.Random) : json)];
        return new(HttpMethod.Post, Name, body, "application/json")
        {
            UsesHttp2 = MayWait || draw.OneIn(2), Patience = MayWait ? TimeSpan.FromMilliseconds(150) : null,
        };
    }

    public override Result Read(Response response, Fields fields, Random random)
    {
        var (text, result) = (Encoding.UTF8.GetString(response.Body), new Result(Outcome.Unknown, "abandoned"));
        if (response.IsComplete && text is not ['{', ..])
            return new(response.Status switch { < 300 => Outcome.Succeeded, < 500 => Outcome.Refused,
                _ => Outcome.Faulty }, $"HTTP {response.Status}: {text}");
        // The last line of an abandoned response may be incomplete.
        foreach (var line in text.Split('\n').SkipLast(response.IsComplete ? 0 : 1).Where(line => line.Length > 0))
        {
            var json = JsonNode.Parse(line, documentOptions: new() { MaxDepth = 256 })!;
            if ((json["code"] ?? (json["error"] as JsonObject)?["grpc_code"]) is { } code)
            {
                var failure = GrpcMethod.Classify((StatusCode)(int)code, line, null);
                return failure.Outcome == Outcome.Faulty || result.Outcome == Outcome.Unknown ? failure : result;
            }
            ProtobufMessages.Collect(method.OutputType.Parser.ParseJson((json["result"] ?? json).ToJsonString()),
                fields, random);
            result = new(Outcome.Succeeded, "OK");
        }
        return result;
    }
}
