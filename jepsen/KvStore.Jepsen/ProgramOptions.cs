namespace KvStore.Jepsen;

/// <summary>The options that name the programs which a run starts.</summary>
internal static class ProgramOptions
{
    /// <summary>Returns the path of the server program that the nodes run.</summary>
    public static string Server(this Arguments arguments) =>
        Required(arguments, "server", "KvStore.Server, a program or a dll,", "KVSTORE_SERVER");

    /// <summary>The server of an earlier release with which the cluster starts, or null.</summary>
    public static string? EarlierServer(this Arguments arguments) =>
        arguments.Text("upgrade-from") is { } path ? Existing("upgrade-from", path) : null;

    /// <summary>Returns the path of kvctl, which creates the certificates.</summary>
    public static string Kvctl(this Arguments arguments) => Required(arguments, "kvctl", "kvctl", "KVSTORE_KVCTL");

    private static string Required(Arguments arguments, string name, string what, string variable)
    {
        var path = arguments.Text(name)
            ?? (Environment.GetEnvironmentVariable(variable) is { Length: > 0 } given ? given : null)
            ?? throw new UsageException($"--{name}: the path of {what} is missing (or set {variable})");
        return Existing(name, path);
    }

    private static string Existing(string name, string path) => File.Exists(path)
        ? Path.GetFullPath(path) : throw new UsageException($"--{name} {path}: there is no such file");
}
