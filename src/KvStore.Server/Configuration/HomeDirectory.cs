namespace KvStore.Server.Configuration;

/// <summary>
/// Paths that begin with <c>~/</c>. A shell replaces that only where a word begins: not in
/// <c>--DataDirectory=~/data</c>, in a file, or in what a supervisor or a container sets.
/// </summary>
internal static class HomeDirectory
{
    /// <summary>The path with the user's home directory in it; as it was when it does not begin so.</summary>
    /// <exception cref="ConfigurationException">The user has none.</exception>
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
    /// The options with the data directory in its place. A folder named <c>~</c> that holds a node's data already, as
    /// earlier versions made it, stays the one that is meant.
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
