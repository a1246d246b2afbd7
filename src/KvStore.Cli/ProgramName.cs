namespace KvStore.Cli;

/// <summary>
/// Determines the command that invokes kvctl from the user's shell, so that suggested commands can be pasted.
/// </summary>
internal static class ProgramName
{
    public const string Usual = "kvctl";
    /// <summary>The environment variable in which a wrapper script, such as tools/kvctl, passes its own name.</summary>
    private const string Variable = "KVCTL_COMMAND";

    public static string Find(Func<string, string?> environment)
    {
        if (environment(Variable) is { Length: > 0 } given) return given;
        var folders = (environment("PATH") ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries);
        if (folders.Any(folder => File.Exists(Path.Combine(folder, Usual)))) return Usual;
        var path = Environment.ProcessPath;
        return path is not null && Path.GetFileName(path) == Usual
            ? Quoted(path) : $"dotnet {Quoted(Path.Combine(AppContext.BaseDirectory, Usual + ".dll"))}";
    }

    /// <summary>Quotes a path as a single shell word, if necessary.</summary>
    public static string Quoted(string path) =>
        path.All(letter => char.IsAsciiLetterOrDigit(letter) || "/._-+".Contains(letter, StringComparison.Ordinal))
            ? path : $"'{path.Replace("'", "'\\''", StringComparison.Ordinal)}'";
}
