using System.Net;

namespace KvStore.Server.Connections;

/// <summary>Formats the IP address of a caller for logs.</summary>
internal static class RemoteHost
{
    /// <summary>An IPv4 caller of a dual-stack port appears in its usual form, without the prefix "::ffff:".</summary>
    public static string? Of(IPAddress? address) =>
        (address is { IsIPv4MappedToIPv6: true } ? address.MapToIPv4() : address)?.ToString();
}
