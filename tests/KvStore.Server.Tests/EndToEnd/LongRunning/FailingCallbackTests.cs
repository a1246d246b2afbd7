using System.Globalization;
using System.Threading.Channels;
using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>Application code that throws stops no background work of the SDK.</summary>
public sealed class FailingCallbackTests(SingleNode node) : IClassFixture<SingleNode>
{
    [Fact]
    public async Task Configuration_reloads_after_a_change_callback_has_thrown()
    {
        using var log = new LineLog();
        await using var client = Connect(log);
        var configuration = new ConfigurationBuilder().AddKvStore(client, "cfg/").Build();
        using var ended = (IDisposable)configuration;
        var taxes = Channel.CreateUnbounded<int>();
        using var subscription = ChangeToken.OnChange(configuration.GetReloadToken,
            () => taxes.Writer.TryWrite(int.Parse(configuration["Tax"]!, CultureInfo.InvariantCulture)));

        await client.PutAsync("cfg/Tax", "abc");
        await Task.Run(() => log.Await("reload of configuration 'cfg/'"));
        await client.PutAsync("cfg/Tax", "7");
        Assert.Equal(7, await taxes.Reader.ReadAsync().AsTask().WaitAsync(Patiently.Limit));
    }

    [Fact]
    public async Task Writes_succeed_with_a_logger_that_throws()
    {
        await using var client = Connect(new ThrowingLogger());
        Assert.Equal(1, (await client.IncrementAsync("logged").AsTask().WaitAsync(Patiently.Limit)).Value);
    }

    [Fact]
    public async Task A_registration_on_a_lost_token_that_throws_is_logged()
    {
        using var log = new LineLog();
        var clock = new ClientClock();
        await using var client = new KvClient(node.Endpoint,
            new KvClientOptions { LoggerFactory = log, Timeout = Patiently.Limit, TimeProvider = clock });
        await using var lease = await client.Leases.GrantAsync(TimeSpan.FromHours(1));
        await using var registration = lease.Lost.Register(() => throw new FormatException("The callback is broken."));
        // Revoke the lease first, so that it is certain to be lost. Advancing the clock also starts a renewal, which
        // could otherwise succeed before the expiry timer fires.
        await using (var other = await node.ConnectAsync()) await other.Leases.RevokeAsync(lease.Id);
        clock.Advance(TimeSpan.FromHours(1));
        await Task.Run(() => log.Await("registration on the Lost token"));
    }

    private KvClient Connect(ILoggerFactory loggers) =>
        new(node.Endpoint, new KvClientOptions { LoggerFactory = loggers, Timeout = Patiently.Limit });

    private sealed class ThrowingLogger : ILoggerFactory, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => throw new FormatException("The logger is broken.");

        public void Dispose()
        {
        }
    }
}
