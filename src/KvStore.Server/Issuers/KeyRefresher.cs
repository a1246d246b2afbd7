using System.Collections.Concurrent;
using KvStore.Node;
using KvStore.Node.Users;
using KvStore.Server.Accounts;
using KvStore.StateMachine.Protos.Commands;
using Microsoft.Extensions.Logging;

namespace KvStore.Server.Issuers;

/// <summary>
/// Follows the key rotation of issuers whose tokens arrive at this node. Changed keys are stored in the user table, so
/// all nodes have them, and keep them through a restart and through an outage of the issuer. Thread-safe.
/// </summary>
internal sealed partial class KeyRefresher(UserTableCache users, UserChanges changes, TimeProvider clock,
    ILogger logger) : IDisposable
{
    /// <summary>The interval at which a node in use notices a key that its issuer has withdrawn.</summary>
    public static readonly TimeSpan RegularInterval = TimeSpan.FromMinutes(5);
    /// <summary>The shortest interval between two fetches, which anybody can cause with an unknown key id.</summary>
    public static readonly TimeSpan UnknownKeyInterval = TimeSpan.FromSeconds(10);
    /// <summary>A node in use fetches the keys this much earlier, so that no call has to wait.</summary>
    private static readonly TimeSpan HeadStart = 3 * KeyDiscovery.Timeout;

    /// <summary>The time at which the last fetch of each issuer ended, whether or not it succeeded.</summary>
    private readonly ConcurrentDictionary<string, DateTimeOffset> _checked = [];
    private readonly ConcurrentDictionary<string, (DateTimeOffset Started, Task Done)> _fetches = [];
    /// <summary>The result of each issuer's last fetch, until the user table is known to have no other keys.</summary>
    private readonly ConcurrentDictionary<string, IssuerRecord> _unstored = [];
    private readonly CancellationTokenSource _stopped = new();
    private readonly Lock _starting = new();

    /// <summary>
    /// Completes when the keys have been checked within <see cref="RegularInterval"/>. That takes time only after a
    /// quiet period or a restart.
    /// </summary>
    public Task KeepCurrentAsync(IssuerRecord issuer)
    {
        var fetch = RefreshAsync(issuer, RegularInterval - HeadStart);
        return fetch.IsCompleted
            || (_checked.TryGetValue(issuer.Name, out var time) && clock.GetUtcNow() - time < RegularInterval)
            ? Task.CompletedTask : fetch;
    }

    /// <summary>Whether the issuer has withdrawn a key that could not yet be removed from the user table.</summary>
    public bool IsWithdrawn(IssuerRecord issuer, SigningKeyRecord key) => issuer.KeySource != (uint)KeySource.Fixed
        && _unstored.TryGetValue(issuer.Name, out var fetched) && !fetched.Keys.Contains(key);

    /// <summary>
    /// Starts a fetch unless one was started within the interval. The task completes when the latest fetch has ended,
    /// whether or not it succeeded.
    /// </summary>
    public Task RefreshAsync(IssuerRecord issuer, TimeSpan interval)
    {
        if (issuer.KeySource == (uint)KeySource.Fixed) return Task.CompletedTask;
        var now = clock.GetUtcNow();
        if (Recent() is { } recent) return recent;
        lock (_starting) return Recent() ?? (_fetches[issuer.Name] = (now, Task.Run(() => FetchAsync(issuer)))).Item2;

        Task? Recent() => _fetches.TryGetValue(issuer.Name, out var last) && (now - last.Started).Duration() < interval
            ? last.Done : null;
    }

    /// <summary>The source is only cancelled, because a fetch that has just been started still reads it.</summary>
    public void Dispose() => _stopped.Cancel();

    private async Task FetchAsync(IssuerRecord known)
    {
        try
        {
            var fetched = await KeyDiscovery.FetchAsync(known, KeyDiscovery.Timeout, _stopped.Token)
                .ConfigureAwait(false);
            _unstored[known.Name] = fetched;
            var table = await users.ReadAsync(_stopped.Token).ConfigureAwait(false);
            // An issuer that has changed meanwhile is left alone, because its keys may be newer than these.
            while (!fetched.Equals(known) && known.Equals(table.FindIssuer(known.Name)))
            {
                var change = new ChangeUsers { Revision = table.State.Revision, Issuers = { fetched } };
                if (await changes.TryProposeAsync(change, context: null).ConfigureAwait(false))
                    KeysChanged(logger, known.Name, fetched.Keys.Count);
                table = await users.ReadAsync(_stopped.Token).ConfigureAwait(false);
            }
            if (table.FindIssuer(known.Name) is not { } stored || stored.Keys.All(fetched.Keys.Contains))
                _unstored.TryRemove(KeyValuePair.Create(known.Name, fetched));
        }
        catch (Exception e) when (e is IOException or NodeException or OperationCanceledException)
        {
            if (!_stopped.IsCancellationRequested) KeysNotRefreshed(logger, known.Name, e.Message);
        }
        _checked[known.Name] = clock.GetUtcNow();
    }

    [LoggerMessage(1, LogLevel.Information, "The keys of the issuer {Issuer} have changed. It now has {Count}.")]
    private static partial void KeysChanged(ILogger logger, string issuer, int count);

    [LoggerMessage(2, LogLevel.Warning,
        "The keys of the issuer {Issuer} could not be refreshed, so its last known keys remain in use: {Reason}")]
    private static partial void KeysNotRefreshed(ILogger logger, string issuer, string reason);
}
