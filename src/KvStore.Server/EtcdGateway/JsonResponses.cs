using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.Json;
using KvStore.Node;
using KvStore.Server.Http;
using KvStore.Server.Pipeline;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.EtcdGateway;

/// <summary>Writes the bodies of the gateway's responses.</summary>
internal static class JsonResponses
{
    /// <summary>Responses are never embedded in HTML, so quotes in error messages can stay readable.</summary>
    private static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Writes a complete response.</summary>
    public static Task WriteAsync(HttpContext http, Action<Utf8JsonWriter> write)
    {
        var body = Format(write);
        HttpExchange.Of(http).Memory.ListPermit?.Dispose();
        return LargeBufferWriter.SendAsync(http.Response, body.WrittenMemory, http.RequestAborted);
    }

    /// <summary>Writes one message of a stream.</summary>
    public static Task WriteResultAsync(HttpContext http, IMessage message, CancellationToken cancellationToken) =>
        WriteLineAsync(http, "result", json => ProtobufToJson.Write(json, message), cancellationToken);

    /// <summary>Writes the error of a unary call. Older clients read "error", and newer ones "message".</summary>
    public static Task WriteErrorAsync(HttpContext http, Status status, int? httpStatus = null)
    {
        http.Response.StatusCode = httpStatus ?? HttpStatusOf(status.StatusCode);
        return WriteAsync(http, json =>
        {
            json.WriteStartObject();
            json.WriteString("error", ErrorText.Shorten(status.Detail));
            json.WriteNumber("code", (int)status.StatusCode);
            json.WriteString("message", ErrorText.Shorten(status.Detail));
            json.WriteEndObject();
        });
    }

    /// <summary>Writes the error that closes a stream, with the fields of both older and newer etcd releases.</summary>
    public static Task WriteStreamErrorAsync(HttpContext http, Status status)
    {
        if (!http.Response.HasStarted) http.Response.StatusCode = HttpStatusOf(status.StatusCode);
        return WriteLineAsync(http, "error", json =>
        {
            json.WriteStartObject();
            json.WriteNumber("code", (int)status.StatusCode);
            json.WriteNumber("grpc_code", (int)status.StatusCode);
            json.WriteNumber("http_code", HttpStatusOf(status.StatusCode));
            json.WriteString("message", ErrorText.Shorten(status.Detail));
            json.WriteEndObject();
        }, http.RequestAborted);
    }

    /// <summary>
    /// Writes a message in a single write, so that it forms one HTTP chunk. Some clients parse each chunk as one
    /// message.
    /// </summary>
    private static Task WriteLineAsync(HttpContext http, string name, Action<Utf8JsonWriter> write,
        CancellationToken cancellationToken)
    {
        var line = Format(json =>
        {
            json.WriteStartObject();
            json.WritePropertyName(name);
            write(json);
            json.WriteEndObject();
        });
        line.Write("\n"u8);
        return http.Response.Body.WriteAsync(line.WrittenMemory, cancellationToken).AsTask();
    }

    private static ArrayBufferWriter<byte> Format(Action<Utf8JsonWriter> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer, Options);
        write(json);
        json.Flush();
        return buffer;
    }

    private static int HttpStatusOf(StatusCode code) => code switch
    {
        StatusCode.InvalidArgument or StatusCode.OutOfRange or StatusCode.FailedPrecondition =>
            StatusCodes.Status400BadRequest,
        StatusCode.Unauthenticated => StatusCodes.Status401Unauthorized,
        StatusCode.PermissionDenied => StatusCodes.Status403Forbidden,
        StatusCode.NotFound => StatusCodes.Status404NotFound,
        StatusCode.AlreadyExists or StatusCode.Aborted => StatusCodes.Status409Conflict,
        StatusCode.ResourceExhausted => StatusCodes.Status429TooManyRequests,
        StatusCode.Cancelled => StatusCodes.Status499ClientClosedRequest,
        StatusCode.Unimplemented => StatusCodes.Status501NotImplemented,
        StatusCode.Unavailable => StatusCodes.Status503ServiceUnavailable,
        StatusCode.DeadlineExceeded => StatusCodes.Status504GatewayTimeout,
        _ => StatusCodes.Status500InternalServerError,
    };
}
