using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Hosting;

/// <summary>Reports the node's progress and readiness to systemd, as described in sd_notify(3).</summary>
internal static partial class SystemdNotifier
{
    /// <summary>Sends each new status until the node serves, and then READY=1. Does nothing without systemd.</summary>
    public static async Task ReportStartupAsync(Func<string?> notReadyReason, ILogger logger,
        CancellationToken cancellationToken)
    {
        if (Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is not { Length: > 0 } path) return;
        try
        {
            using var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
            // A leading @ denotes the abstract namespace.
            var systemd = new UnixDomainSocketEndPoint(path[0] == '@' ? $"\0{path[1..]}" : path);
            string? reported = null;
            while (notReadyReason() is { } reason)
            {
                if (reason != reported) await SendAsync($"STATUS={reason.ReplaceLineEndings(" ")}");
                reported = reason;
                await Ambient.Delay(TimeSpan.FromMilliseconds(200), cancellationToken);
            }
            await SendAsync("READY=1\nSTATUS=serving");

            ValueTask<int> SendAsync(string message) =>
                socket.SendToAsync(Encoding.UTF8.GetBytes(message), systemd, cancellationToken);
        }
        catch (Exception e) when (e is SocketException or ArgumentException)
        {
            NotificationFailed(logger, path, e.Message);
        }
    }

    [LoggerMessage(40, LogLevel.Warning, "Cannot notify systemd through NOTIFY_SOCKET {Path}: {Reason}")]
    private static partial void NotificationFailed(ILogger logger, string path, string reason);
}
