using System.CommandLine;

namespace KvStore.Jepsen;

/// <summary>The options that name the programs which a run starts.</summary>
internal static class ProgramOptions
{
    /// <summary>Returns the path of the server program that the nodes run.</summary>
    public static string Server(this ParseResult parsed, Option<string?> option) =>
        Required(parsed, option, "KvStore.Server, a program or a dll,", "KVSTORE_SERVER");

    /// <summary>The server of an earlier release with which the cluster starts, or null.</summary>
    public static string? EarlierServer(this ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) is { } path ? Existing(option.Name, path) : null;

    /// <summary>Returns the path of kvctl, which creates the certificates.</summary>
    public static string Kvctl(this ParseResult parsed, Option<string?> option) =>
        Required(parsed, option, "kvctl", "KVSTORE_KVCTL");

    private static string Required(ParseResult parsed, Option<string?> option, string what, string variable)
    {
        var path = parsed.GetValue(option)
            ?? (Environment.GetEnvironmentVariable(variable) is { Length: > 0 } given ? given : null)
            ?? throw new UsageException($"{option.Name}: the path of {what} is missing (or set {variable})");
        return Existing(option.Name, path);
    }

    private static string Existing(string name, string path) => File.Exists(path)
        ? Path.GetFullPath(path) : throw new UsageException($"{name} {path}: there is no such file");
}
