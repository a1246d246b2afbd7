using Microsoft.Extensions.Logging;

namespace KvStore.Server.Configuration;

/// <summary>
/// The settings of a node process. Some settings are reloaded when the configuration file changes. A change to any
/// other setting is logged and takes effect at the next start.
/// </summary>
internal sealed class LiveSettings
{
    /// <summary>The settings that take effect without a restart.</summary>
    public static readonly string[] Changing = [nameof(KvStoreServerOptions.LogLevels),
        nameof(KvStoreServerOptions.SlowCallMilliseconds), nameof(KvStoreServerOptions.AuditPrefixes),
        nameof(KvStoreServerOptions.ShareOperationsPerSecond), nameof(KvStoreServerOptions.ShareBytesPerSecond),
        nameof(KvStoreServerOptions.SharesOfUsers), nameof(KvStoreServerOptions.SlowCallHistoryMilliseconds),
        nameof(KvStoreServerOptions.BackgroundRateMebibytesMax), nameof(KvStoreServerOptions.CompressBetweenRegions)];

    private readonly string? _file;
    private readonly Func<KvStoreServerOptions> _read;
    private string _text = "";
    private string? _lastRefusal;
    private volatile LogLevels? _logLevels;

    /// <param name="file">The configuration file, or null if there is none and the settings never change.</param>
    /// <param name="read">Reads the settings from all sources.</param>
    /// <exception cref="ConfigurationException">A setting is invalid.</exception>
    public LiveSettings(string? file, Func<KvStoreServerOptions> read)
    {
        (_file, _read, Options) = (file, read, read());
        if (file is not null) _text = SettingSource.ReadFile(file);
    }

    /// <summary>The settings that were read most recently.</summary>
    public KvStoreServerOptions Options { get; private set; }

    public LogLevels LogLevels => _logLevels ??= LogLevels.Parse(Options.LogLevels, out _)!;

    /// <summary>Reloads the settings if the file has changed. It must not be called concurrently.</summary>
    /// <returns>Whether a setting has changed that takes effect without a restart.</returns>
    public bool ReloadIfChanged(ILogger logger)
    {
        if (_file is null) return false;
        KvStoreServerOptions next;
        try
        {
            var text = SettingSource.ReadFile(_file);
            _lastRefusal = null;
            if (text == _text) return false;
            _text = text;
            next = _read();
        }
        catch (ConfigurationException e)
        {
            // An unreadable file fails on every call, but is logged once.
            if (e.Message != _lastRefusal) ServerLogMessages.SettingsRefused(logger, e.Message);
            _lastRefusal = e.Message;
            return false;
        }

        var before = Options;
        (Options, _logLevels) = (next, null);
        var changes = false;
        foreach (var setting in SettingDefinition.OfNode)
        {
            var value = setting.Get(next);
            if (Equals(value, setting.Get(before))) continue;
            if (Changing.Contains(setting.Key))
            {
                ServerLogMessages.SettingChanged(logger, setting.Key, $"{value}");
                changes = true;
            }
            else ServerLogMessages.SettingWaits(logger, setting.Key);
        }

        if (!next.Founders.SequenceEqual(before.Founders))
            ServerLogMessages.SettingWaits(logger, nameof(next.Founders));
        return changes;
    }
}
