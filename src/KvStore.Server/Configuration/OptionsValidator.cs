using System.Globalization;

namespace KvStore.Server.Configuration;

/// <summary>
/// Validates options that were built in code. Their values go through <see cref="KvStoreServerOptionsReader"/>, so
/// the same rules apply to objects and to configuration.
/// </summary>
internal static class OptionsValidator
{
    /// <exception cref="ConfigurationException">A setting is invalid.</exception>
    public static void Validate(KvStoreServerOptions options)
    {
        var source = new SettingSource();
        foreach (var setting in SettingDefinition.OfNode)
        {
            // Treat a default value as not set. The same applies to NodeId 0, which means that the cluster assigns the
            // id.
            var value = setting.Get(options) ?? "";
            if (value.Equals(setting.Default) || value is 0UL || setting.Key == options.UncheckedSetting) continue;
            Add(setting, value);
        }

        foreach (var (index, founder) in options.Founders.Index())
            foreach (var setting in SettingDefinition.OfFounder($"{index}"))
                Add(setting, setting.Get(founder));

        // Call the reader only for its validation, and discard the options that it returns. The reader fills in omitted
        // addresses, whereas options that were built in code must be used exactly as given.
        _ = KvStoreServerOptionsReader.Read(source);

        void Add(SettingDefinition setting, object? value) => source.Set(
            setting.Key, Convert.ToString(value, CultureInfo.InvariantCulture) ?? "", nameof(KvStoreServerOptions));
    }
}
