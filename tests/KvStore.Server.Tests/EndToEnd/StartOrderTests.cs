using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class StartOrderTests
{
    [Fact]
    public async Task The_client_port_listens_when_a_restarted_node_becomes_leader()
    {
        var node = new SingleNode();
        try
        {
            await node.InitializeAsync();
            await node.StopAsync();
            var probe = new LeaderProbe(node.Options.ClientEndPoint);
            node.Loggers = probe;
            await node.InitializeAsync();
            await probe.Connected.Task.WaitAsync(Patiently.Limit);
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    /// <summary>Connects to the client port at the moment when the node logs its first leadership.</summary>
    private sealed class LeaderProbe(IPEndPoint clients) : ILoggerFactory, ILogger
    {
        public TaskCompletionSource Connected { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter)
        {
            if (!formatter(state, exception).Contains("is now leader", StringComparison.OrdinalIgnoreCase)) return;
            using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
            try
            {
                socket.Connect(clients);
                Connected.TrySetResult();
            }
            catch (SocketException e)
            {
                Connected.TrySetException(e);
            }
        }

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
