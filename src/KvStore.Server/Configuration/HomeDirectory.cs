namespace KvStore.Server.Configuration;

/// <summary>
/// Expands paths that begin with <c>~/</c>. A shell expands the tilde only at the start of a word, so it arrives
/// unexpanded from <c>--DataDirectory=~/data</c>, a configuration file, a supervisor or a container.
/// </summary>
internal static class HomeDirectory
{
    /// <summary>
    /// Replaces a leading <c>~</c> with the user's home directory. Other paths are returned unchanged.
    /// </summary>
    /// <exception cref="ConfigurationException">The user has no home directory.</exception>
    public static string Expand(string setting, string path)
    {
        if (path != "~" && !path.StartsWith("~/", StringComparison.Ordinal)) return path;
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        return home.Length > 0
            ? home.TrimEnd('/') + path[1..]
            : throw new ConfigurationException("configuration", setting, path,
                "the current user has no home directory; use an absolute path");
    }

    /// <summary>
    /// Returns the options with the data directory expanded. If a directory literally named <c>~</c> already holds the
    /// node's data, as earlier releases could create it, the node keeps using that directory.
    /// </summary>
    public static KvStoreServerOptions Expand(KvStoreServerOptions options, Func<string, bool> holdsData)
    {
        var (written, expanded) = (options.DataDirectory, Expand(nameof(options.DataDirectory), options.DataDirectory));
        if (expanded == written) return options;
        if (!holdsData(written)) return options with { DataDirectory = expanded };
        var meant =
            $"DataDirectory '{written}': the node uses {Path.GetFullPath(written)} instead of {expanded}, because that "
            + "directory already holds its data. Move the directory while the node is stopped, or write the setting as "
            + $"./{written}";
        return options with { DataDirectory = $"./{written}", Warnings = [.. options.Warnings, meant] };
    }
}
