using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace KvStore.Server.Configuration;

/// <summary>Parses addresses in the "host:port" format that settings use.</summary>
internal static class AddressText
{
    /// <summary>Parses a list of endpoints. Returns null if the list is empty or an entry is invalid.</summary>
    /// <param name="join">The comma-separated endpoints.</param>
    /// <param name="mode">An endpoint without a scheme uses HTTPS if this mode requires TLS.</param>
    public static IReadOnlyList<string>? UrlsOf(string join, TlsMode mode)
    {
        var urls = new List<string>();
        foreach (var text in join.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var scheme = mode == TlsMode.Required ? "https" : "http";
            var url = text.Contains("://", StringComparison.Ordinal) ? text : $"{scheme}://{text}";
            if (!Uri.TryCreate(url, UriKind.Absolute, out var uri) || uri.Scheme is not ("http" or "https")
                || uri.PathAndQuery != "/")
                return null;
            urls.Add(url);
        }
        return urls.Count > 0 ? urls : null;
    }

    /// <summary>Returns the host part of the address.</summary>
    public static string HostOf(string address) => address[..address.LastIndexOf(':')];

    /// <summary>Returns the port, including the leading colon.</summary>
    public static string PortOf(string address) => address[address.LastIndexOf(':')..];

    /// <summary>
    /// Returns false for an address that is valid only for listening: 0.0.0.0, [::], or any address with port 0.
    /// </summary>
    public static bool CanBeDialled(string address) =>
        PortOf(address) != ":0"
            && !(IPAddress.TryParse(HostOf(address), out var ip)
                && (ip.Equals(IPAddress.Any) || ip.Equals(IPAddress.IPv6Any)));

    /// <summary>
    /// Returns the endpoint to bind for an address. For a host name, it binds all interfaces, because the IP address
    /// behind the name may change.
    /// </summary>
    public static IPEndPoint EndPointOf(string address)
    {
        var host = HostOf(address);
        var ip = host is "localhost" ? IPAddress.Loopback : IPAddress.TryParse(host, out var known) ? known
            : Socket.OSSupportsIPv6 ? IPAddress.IPv6Any : IPAddress.Any;
        return new IPEndPoint(ip, int.Parse(PortOf(address).AsSpan(1), CultureInfo.InvariantCulture));
    }
}
