using System.Globalization;
using KvStore.Server.Configuration;
using KvStore.Shared.Text;

namespace KvStore.Server.Diagnostics;

/// <summary>The settings that are in effect, without secrets and key names. Thread-safe.</summary>
/// <param name="started">The settings with which the node started.</param>
internal sealed class RedactedSettings(KvStoreServerOptions started)
{
    private volatile KvStoreServerOptions? _reloaded;

    public void Change(KvStoreServerOptions options) => _reloaded = options;

    public IEnumerable<(string Name, string Value)> Read() =>
    [
        .. SettingDefinition.OfNode.Select(
            setting => Show(setting, LiveSettings.Changing.Contains(setting.Key) ? _reloaded ?? started : started)),
        .. from founder in started.Founders.Index()
           from setting in SettingDefinition.OfFounder($"{founder.Index}")
           select Show(setting, founder.Item),
    ];

    private static (string, string) Show(SettingDefinition setting, object options) =>
        (setting.Key, setting.Get(options) switch
        {
            string { Length: > 0 } when Redaction.HidesSetting(setting.Key) => Redaction.Mask,
            string text => Redaction.OfUrls(text),
            var value => Convert.ToString(value, CultureInfo.InvariantCulture)!.ToLowerInvariant(),
        });
}
