using System.Net;

namespace KvStore.Server.Configuration;

/// <summary>Parses addresses in the "host:port" format that settings use.</summary>
internal static class AddressText
{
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
}
