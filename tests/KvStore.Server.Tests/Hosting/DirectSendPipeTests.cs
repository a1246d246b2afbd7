using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvStore.Server.Hosting;

namespace KvStore.Server.Tests.Hosting;

public sealed class DirectSendPipeTests : IDuplexPipe, IDisposable
{
    /// <summary>Takes the place of Kestrel's pipe. Nothing reads it before the end of a test.</summary>
    private readonly Pipe _pipe = new(new PipeOptions(pauseWriterThreshold: 0));
    private readonly Socket _client = new(SocketType.Stream, ProtocolType.Tcp);
    private readonly Socket _server;
    private readonly DirectSendPipe _direct;
    private readonly Random _random = new(1);
    private readonly List<byte> _written = [];

    public DirectSendPipeTests()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        _client.Connect(listener.LocalEndpoint);
        _server = listener.AcceptSocket();
        _direct = new DirectSendPipe(this, _server);
    }

    PipeReader IDuplexPipe.Input => _pipe.Reader;

    PipeWriter IDuplexPipe.Output => _pipe.Writer;

    [Fact]
    public async Task Small_responses_bypass_the_pipe_until_a_large_one_has_used_it()
    {
        foreach (var bytes in (int[])[100, 200, DirectSendPipe.BufferBytes + 1, 100]) await WriteAsync(bytes);

        Assert.Equal(300, await CloseAndCountSentAsync());
    }

    [Fact]
    public async Task A_client_that_does_not_read_blocks_no_thread_and_loses_no_byte()
    {
        _server.SendBufferSize = 4096;
        while (!HasUsedPipe()) await WriteAsync(10_007);
        await WriteAsync(100);

        Assert.InRange(await CloseAndCountSentAsync(), 1, _written.Count - 101);
    }

    [Fact]
    public async Task A_closed_socket_is_left_to_the_pipe()
    {
        _server.Dispose();
        await WriteAsync(100);

        Assert.Equal(0, await CloseAndCountSentAsync());
    }

    public void Dispose()
    {
        _client.Dispose();
        _server.Dispose();
    }

    private async Task WriteAsync(int count)
    {
        var bytes = new byte[count];
        _random.NextBytes(bytes);
        _written.AddRange(bytes);
        await _direct.WriteAsync(bytes);
    }

    private bool HasUsedPipe()
    {
        if (!_pipe.Reader.TryRead(out var read)) return false;
        _pipe.Reader.AdvanceTo(read.Buffer.Start);
        return true;
    }

    /// <summary>
    /// Closes the connection, and returns the number of bytes that were sent directly to the socket. Asserts that these
    /// bytes, followed by those left in the pipe, equal the written bytes.
    /// </summary>
    private async Task<long> CloseAndCountSentAsync()
    {
        await _direct.CompleteAsync();
        _server.Dispose();
        using var received = new MemoryStream();
        await using var stream = new NetworkStream(_client);
        await stream.CopyToAsync(received).WaitAsync(Patiently.Limit);
        var sent = received.Length;
        received.Write((await _pipe.Reader.ReadAsync()).Buffer.ToArray());
        Assert.Equal(_written.ToArray(), received.ToArray());
        return sent;
    }
}
