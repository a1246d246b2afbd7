using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using KvStore.Shared.Ports;

namespace KvStore.Jepsen.Tests.Network;

public sealed class PortBlockTests
{
    [Fact]
    public void Two_runs_take_different_ports()
    {
        using var one = PortBlock.Claim(10);
        using var other = PortBlock.Claim(10);
        Assert.NotEqual(one[0], other[0]);
    }

    [Fact]
    public async Task A_claimed_port_can_be_bound_while_another_thread_starts_processes()
    {
        var starts = Task.Factory.StartNew(() =>
        {
            for (var i = 0; i < 100; i++)
            {
                using var process = Process.Start("true");
                process.WaitForExit();
            }
        }, TaskCreationOptions.LongRunning);

        for (var claims = 0; claims < 10_000 && !starts.IsCompleted; claims++)
        {
            using var block = PortBlock.Claim(1);
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            Assert.Null(Record.Exception(() => socket.Bind(new IPEndPoint(IPAddress.Loopback, block[0]))));
        }
        await starts;
    }
}
