using System.CommandLine;
using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Commands;

/// <summary>How a right is written. An empty variable in a script must not come to mean all keys.</summary>
internal sealed class RightArguments
{
    public const string Admin = "admin";

    private readonly Argument<string> _right = new("RIGHT") { Description = "read, write, readwrite or admin" };
    private readonly Option<string?> _prefix = Text("--prefix", "PREFIX", "On the keys that begin with it"),
        _only = Text("--only", "KEY", "On this one key"),
        _start = Text("--start", "KEY", "On the keys from this one"),
        _end = Text("--end", "KEY", "On the keys before this one");
    private readonly Option<string?> _locks = new("--locks")
    {
        Description = "On the locks and elections whose names begin with it", HelpName = "PREFIX",
    };
    private readonly Option<bool> _all = new("--all") { Description = "On all keys; --keyspace '*': of all keyspaces" };
    private readonly Option<string?> _on = new("--on")
    {
        Description = "For admin: cluster, users, backups or metrics", HelpName = "WHAT",
    };

    /// <summary>One of the two.</summary>
    internal sealed record Right(KvPermission? Keys, KvAdmin Admin);

    public void AddTo(Command command)
    {
        command.Add(_right);
        foreach (var option in (Option[])[_prefix, _only, _start, _end, _all, _locks, _on]) command.Add(option);
    }

    /// <exception cref="CommandException">They name no right, or more than one.</exception>
    public Right Read(ParseResult parsed, CommandContext context)
    {
        var (prefix, only, start, end) = (Given(_prefix), Given(_only), Given(_start), Given(_end));
        var (locks, on) = (Given(_locks), Given(_on));
        var named = ((string?[])[prefix, only, start ?? end, locks]).Count(text => text is not null)
            + (parsed.GetValue(_all) ? 1 : 0);
        if (parsed.GetValue(_right) == Admin)
            return named == 0 ? new Right(null, AdminOf(on)) : throw Usage("admin is no right on keys or locks");
        var access = AccessOf(parsed.GetValue(_right));
        if (named != 1 || on is not null)
            throw Usage("name the keys by one of --prefix, --only, --start with --end, --all and --locks");
        if (locks is not null) return new Right(KvPermission.OnLocks(access, locks), KvAdmin.None);
        var keys = prefix is not null ? KvRange.Prefix(context.Keys.Read(prefix))
            : only is not null ? KvRange.Single(context.Keys.Read(only))
            : new KvRange(context.Keys.Read(start ?? ""), context.Keys.Read(end ?? ""));
        return new Right(new KvPermission(access, keys, context.Keyspace), KvAdmin.None);

        string? Given(Option<string?> option) =>
            parsed.GetValue(option) is "" ? throw Usage($"{option.Name} is empty") : parsed.GetValue(option);
    }

    private static KvAccess AccessOf(string? word) => word switch
    {
        "read" => KvAccess.Read,
        "write" => KvAccess.Write,
        "readwrite" => KvAccess.ReadWrite,
        _ => throw Usage($"'{word}' is no right: expected read, write, readwrite or admin"),
    };

    private static KvAdmin AdminOf(string? word) => word switch
    {
        "cluster" => KvAdmin.Cluster,
        "users" => KvAdmin.Users,
        "backups" => KvAdmin.Backups,
        "metrics" => KvAdmin.Metrics,
        _ => throw Usage("admin needs --on with cluster, users, backups or metrics"),
    };

    private static BytesOption<string?> Text(string name, string helpName, string description) =>
        new(name) { Description = description, HelpName = helpName };

    private static CommandException Usage(string why) => new(ExitCode.Usage, why);
}
