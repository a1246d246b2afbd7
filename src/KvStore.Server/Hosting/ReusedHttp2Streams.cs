using System.Reflection;
using Microsoft.AspNetCore.Http;

namespace KvStore.Server.Hosting;

/// <summary>Works around a race in which Kestrel never sends a response (dotnet/aspnetcore#53736).</summary>
/// <remarks>
/// A window update can schedule a stream for writing just as its response completes. Kestrel's writer then discards
/// the stream, but leaves it marked as scheduled. The next request that reuses the stream object is therefore never
/// scheduled. No public API clears the mark or prevents the reuse. Clearing the mark of a stream that really is queued
/// only adds a pass of the writer that has nothing to send. The race still affects a request that is reset or
/// refused by Kestrel before any middleware runs.
/// </remarks>
internal static class ReusedHttp2Streams
{
    private const string Namespace = "Microsoft.AspNetCore.Server.Kestrel.Core.Internal.Http2";
    private const string Assembly = "Microsoft.AspNetCore.Server.Kestrel.Core";
    private const BindingFlags Private = BindingFlags.Instance | BindingFlags.NonPublic;

    // The names are constants, so that the native compiler keeps the metadata of these fields.
    public static readonly FieldInfo? Output =
        Type.GetType($"{Namespace}.Http2Stream, {Assembly}")?.GetField("_http2Output", Private);
    public static readonly FieldInfo? IsScheduled =
        Type.GetType($"{Namespace}.Http2OutputProducer, {Assembly}")?.GetField("_isScheduled", Private);

    /// <summary>The middleware that clears the mark. It does nothing in a Kestrel that has other fields.</summary>
    public static RequestDelegate Repair(RequestDelegate next)
    {
        if (Output?.DeclaringType is not { } stream || IsScheduled?.FieldType != typeof(bool)) return next;
        object cleared = false;
        return http =>
        {
            if (stream.IsInstanceOfType(http.Features)) IsScheduled.SetValue(Output.GetValue(http.Features), cleared);
            return next(http);
        };
    }
}
