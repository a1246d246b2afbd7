using System.CommandLine;

namespace KvStore.Cli;

/// <summary>
/// Decides what a command does with the <c>Prefix</c> of a connection string. A command that is not listed refuses it,
/// because it would otherwise show or change the keys of other applications.
/// </summary>
internal static class ConnectionPrefix
{
    /// <summary>The commands whose keys, locks and queues are under the prefix.</summary>
    public static readonly IReadOnlySet<string> AppliedBy = new HashSet<string>
    {
        "get", "put", "del", "cas", "incr", "ttl", "scan", "txn", "watch", "compact", "export", "import", "shell",
        "update incr", "update min", "update max", "update numbered-put", "update merge", "update patch",
        "index create", "index list", "index query", "index verify", "index drop",
        "lease grant", "lease revoke", "lease keep-alive", "lease ttl",
        "lock", "lock describe", "locks", "elect", "elect leader", "elect observe",
        "queue list", "queue show", "queue dead-letters list", "queue dead-letters requeue",
        "queue dead-letters delete",
    };

    /// <summary>The commands that do not use the connection string, and the one that only shows its user.</summary>
    public static readonly IReadOnlySet<string> IrrelevantTo = new HashSet<string>
    {
        "completion", "cert create ca", "cert create node", "cert create client", "cert renew",
        "local up", "local down", "local status", "local add", "local kill", "local pause", "local resume",
        "local restart", "user whoami",
    };

    /// <summary>Returns the prefix that the command's client adds to all keys.</summary>
    /// <exception cref="CommandException">The command cannot keep to the prefix.</exception>
    public static string For(Command command, string prefix)
    {
        var path = Kvctl.PathOf(command, program: "").TrimStart();
        if (prefix.Length == 0 || AppliedBy.Contains(path)) return prefix;
        if (IrrelevantTo.Contains(path)) return "";

        var hasOption = command.Options.Any(option => option.Name == "--prefix");
        throw new CommandException(ExitCode.Usage,
            $"'{path}' cannot be limited to the Prefix '{prefix}' of the connection string, so nothing was done. "
            + $"Remove Prefix from the string{(hasOption ? ", and select keys with --prefix" : "")}; see the upgrade "
            + "steps of 0.10.0");
    }
}
