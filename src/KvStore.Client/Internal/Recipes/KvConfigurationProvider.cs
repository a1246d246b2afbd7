using KvStore.Client.Recipes;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Internal.Recipes;

/// <summary>Watches a prefix and exposes its current keys and values as configuration settings.</summary>
internal sealed class KvConfigurationProvider(IKvClient client, string prefix, KvConfigurationStart start,
    IDisposable? ownedClient) : ConfigurationProvider, IDisposable
{
    private readonly RecipeEnvironment _environment = new(client);
    private readonly CancellationTokenSource _stop = new();
    /// <summary>Completes when the first state has been loaded, or fails with the first error.</summary>
    private readonly TaskCompletionSource _first = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task? _following;

    /// <summary>
    /// The first call waits for the initial values. Later calls load nothing, because the watch keeps the values
    /// current.
    /// </summary>
    public override void Load()
    {
        using (ExecutionContext.SuppressFlow()) _following ??= Task.Run(FollowAsync);
        try
        {
            _first.Task.GetAwaiter().GetResult();
        }
        catch (KvException e) when (start == KvConfigurationStart.Optional)
        {
            Log.RecipeRetry(_environment.Log, prefix, e.Message);
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        _stop.Cancel();
        ownedClient?.Dispose();
    }

    /// <summary>
    /// Converts entries to settings, whose names are case-insensitive. A key that ends with '/' is skipped, because
    /// some tools create such keys to represent folders.
    /// </summary>
    internal static Dictionary<string, string?> SettingsOf(string prefix, IEnumerable<KvEntry> entries)
    {
        var settings = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var entry in entries.OrderBy(entry => entry.KeyText, StringComparer.Ordinal))
            if (!entry.KeyText.EndsWith('/'))
                settings[entry.KeyText[prefix.Length..].Replace("/", ConfigurationPath.KeyDelimiter,
                    StringComparison.Ordinal)] = entry.ValueText;
        return settings;
    }

    private async Task FollowAsync()
    {
        for (var failures = 0; !_stop.IsCancellationRequested && !_environment.IsClosed; failures++)
        {
            try
            {
                await foreach (var state in PrefixSnapshots.FollowAsync(client, prefix, _stop.Token)
                    .ConfigureAwait(false))
                {
                    Show(SettingsOf(prefix, state.Values));
                    failures = 0;
                }
            }
            catch (OperationCanceledException) when (_stop.IsCancellationRequested)
            {
                break;
            }
            catch (Exception e) when (e is KvException or ObjectDisposedException)
            {
                if (!_first.TrySetException(e)) Log.RecipeRetry(_environment.Log, prefix, e.Message);
                await Task.Delay(_environment.PauseAfter(e, failures), _environment.Time, _stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        _first.TrySetException(new ObjectDisposedException(nameof(KvConfigurationProvider)));
    }

    /// <summary>
    /// Publishes new settings. The dictionary is replaced atomically, so readers see either all old or all new
    /// settings.
    /// </summary>
    private void Show(Dictionary<string, string?> settings)
    {
        var isChanged = Data.Count != settings.Count
            || settings.Any(pair => !Data.TryGetValue(pair.Key, out var value) || value != pair.Value);
        if (isChanged) Data = settings;
        if (_first.TrySetResult() || !isChanged) return;
        try
        {
            OnReload();
        }
        catch (Exception e)
        {
            // The application's change callbacks and options binding have thrown. Only log the exception, so that later
            // configuration changes are still delivered.
            Log.CallbackFailed(_environment.Log, $"reload of configuration '{prefix}'", e);
        }
    }
}
