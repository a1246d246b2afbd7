using System.Collections.Concurrent;
using System.Diagnostics;
using KvStore.Client;
using KvStore.Client.Elections;
using KvStore.Client.Locks;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace KvStore.SdkPeer;

/// <summary>The commands that open and close a client, and the state that the other commands share.</summary>
internal sealed class Connection
{
    /// <summary>The TTL, in seconds, of leases and locks that must not expire during a scenario.</summary>
    public const double LongTtl = 600;

    private readonly ConcurrentDictionary<string, IAsyncDisposable> _held = new();
    private readonly CancellationTokenSource _cancellation = new();
    private readonly LogLines _log = new();
    private KvClient? _client;

    public KvClient Client => _client ?? throw new InvalidOperationException("The client has not connected.");

    public CancellationToken Cancelled => _cancellation.Token;

    public static TimeSpan? Seconds(double? seconds) => seconds is { } given ? TimeSpan.FromSeconds(given) : null;

    public T Hold<T>(string name, T held) where T : IAsyncDisposable => (T)(_held[name] = held);

    public T Held<T>(string name) => (T)_held[name];

    public async Task ReleaseAsync(string name) => await _held[name].DisposeAsync();

    public void Cancel() => _cancellation.Cancel();

    public void Connect(string[] endpoints, double timeout, double? attemptTimeout = null, string keyspace = "default",
        string? authority = null, string? user = null, string? password = null)
    {
        var options = new KvClientOptions
        {
            Timeout = TimeSpan.FromSeconds(timeout), DefaultKeyspace = keyspace, AuthorityFile = authority, User = user,
            Password = password, LoggerFactory = new LoggerFactory([_log]),
        };
        if (Seconds(attemptTimeout) is { } limit) options.AttemptTimeout = limit;
        _client = KvClient.Create(endpoints, options);
    }

    public void ConnectString(string text) => _client = KvClient.Create(text);

    public void ConnectEnvironment(string variable, string text)
    {
        Environment.SetEnvironmentVariable(variable, text);
        _client = new ServiceCollection()
            .AddSingleton<IConfiguration>(new ConfigurationBuilder().AddEnvironmentVariables().Build())
            .AddKvStoreClient().BuildServiceProvider().GetRequiredService<KvClient>();
    }

    public async Task CloseAsync() => await Client.DisposeAsync();

    public async Task DisconnectAsync()
    {
        foreach (var held in _held.Values)
        {
            if (held is KvLock locked) await locked.AbandonAsync();
            else if (held is KvLeadership leadership) await leadership.AbandonAsync();
            else await held.DisposeAsync();
        }
        if (_client is not null) await CloseAsync();
    }

    public string[] Logs() => [.. _log.Lines];

    public async Task<object> TracePutAsync(string[] endpoints, string key)
    {
        Connect(endpoints, timeout: 120);
        // Other scenarios run in this process, so only the children of this span are recorded.
        using var parent = new Activity("scenario").Start();
        var spans = new ConcurrentQueue<Activity>();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "KvStore.Client",
            Sample = (ref options) => options.Parent.TraceId == parent.TraceId
                ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);
        await Client.PutAsync(key, key);
        return spans.Select(span => (object[])[span.DisplayName, span.TagObjects.ToDictionary()]).ToList();
    }
}
