using System.Net.Sockets;
using KvStore.Shared.Platform;

namespace KvStore.Server.Platform;

/// <summary>Reads how many segments a connection has sent and lost. Only Linux reports that.</summary>
internal static class TcpSegmentCounts
{
    /// <summary>
    /// Linux's TCP_INFO option, and the offsets of its fields tcpi_total_retrans, tcpi_data_segs_out and
    /// tcpi_dsack_dups. The last one exists since Linux 4.19.
    /// </summary>
    private const int LevelTcp = 6, LinuxInfo = 11, RetransmittedOffset = 100, SentOffset = 156, NeedlessOffset = 216;

    /// <summary>
    /// A segment that the peer has received twice does not count as lost, because its acknowledgement was only late.
    /// </summary>
    public static (uint Sent, uint Lost)? TryRead(Socket connection)
    {
        if (!HostPlatform.IsLinux) return null;
        Span<byte> info = stackalloc byte[NeedlessOffset + sizeof(uint)];
        try
        {
            if (connection.GetRawSocketOption(LevelTcp, LinuxInfo, info) != info.Length) return null;
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return null;
        }
        return (BitConverter.ToUInt32(info[SentOffset..]), unchecked(
            BitConverter.ToUInt32(info[RetransmittedOffset..]) - BitConverter.ToUInt32(info[NeedlessOffset..])));
    }
}
