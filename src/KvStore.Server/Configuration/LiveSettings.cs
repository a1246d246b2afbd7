using Microsoft.Extensions.Logging;

namespace KvStore.Server.Configuration;

/// <summary>
/// The settings of a node process. Some follow the configuration file while the node runs; what else changes there
/// waits for the next start, and the log says so.
/// </summary>
internal sealed class LiveSettings
{
    /// <summary>The settings that take effect without a restart.</summary>
    public static readonly string[] Changing = [nameof(KvStoreServerOptions.LogLevels),
        nameof(KvStoreServerOptions.SlowCallMilliseconds), nameof(KvStoreServerOptions.AuditPrefixes),
        nameof(KvStoreServerOptions.ShareOperationsPerSecond), nameof(KvStoreServerOptions.ShareBytesPerSecond),
        nameof(KvStoreServerOptions.SharesOfUsers), nameof(KvStoreServerOptions.SlowCallHistoryMilliseconds)];

    private readonly string? _file;
    private readonly Func<KvStoreServerOptions> _read;
    private string _text = "";
    private string? _lastRefusal;
    private volatile LogLevels? _logLevels;

    /// <param name="file">The configuration file; null: there is none, and nothing changes.</param>
    /// <param name="read">Reads all settings, from wherever they come.</param>
    /// <exception cref="ConfigurationException">The first setting that is wrong.</exception>
    public LiveSettings(string? file, Func<KvStoreServerOptions> read)
    {
        (_file, _read, Options) = (file, read, read());
        if (file is not null) _text = SettingSource.ReadFile(file);
    }

    /// <summary>As they were read last.</summary>
    public KvStoreServerOptions Options { get; private set; }

    public LogLevels LogLevels => _logLevels ??= LogLevels.Parse(Options.LogLevels, out _)!;

    /// <summary>Looks whether the file has changed. One caller at a time.</summary>
    /// <returns>Whether something changes now.</returns>
    public bool Look(ILogger logger)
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
            if (e.Message != _lastRefusal) ServerLog.SettingsRefused(logger, e.Message);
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
                ServerLog.SettingChanged(logger, setting.Key, $"{value}");
                changes = true;
            }
            else ServerLog.SettingWaits(logger, setting.Key);
        }

        if (!next.Founders.SequenceEqual(before.Founders)) ServerLog.SettingWaits(logger, nameof(next.Founders));
        return changes;
    }
}
