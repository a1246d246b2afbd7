using System.Reflection;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Server.Connections;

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

    /// <summary>Explains why the workaround is not in effect, or is null if it is.</summary>
    public static readonly string? Warning =
        Check(typeof(KestrelServerOptions).Assembly.GetName().Version?.Major, Output, IsScheduled);

    /// <summary>Add a major version only after reading its code, because a field can change its meaning.</summary>
    public static string? Check(int? major, FieldInfo? output, FieldInfo? isScheduled)
    {
        var cause = major is not (10 or 11) ? "has not been verified with this version"
            : output is null || output.FieldType != isScheduled?.DeclaringType || isScheduled.FieldType != typeof(bool)
                ? "cannot find the fields that it needs" : null;
        return cause is null ? null
            : $"The workaround for lost HTTP/2 responses is not in effect in Kestrel {major}, because it {cause}. A "
                + "rare call may wait until its deadline. Use the runtime of the release archive, or upgrade KvStore.";
    }

    /// <summary>The middleware that clears the mark. It does nothing if there is a <see cref="Warning"/>.</summary>
    public static RequestDelegate Repair(RequestDelegate next)
    {
        if (Warning is not null) return next;
        var (stream, cleared) = (Output!.DeclaringType!, (object)false);
        return http =>
        {
            if (stream.IsInstanceOfType(http.Features)) IsScheduled!.SetValue(Output.GetValue(http.Features), cleared);
            return next(http);
        };
    }
}
