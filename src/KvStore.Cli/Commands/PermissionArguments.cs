using System.CommandLine;
using KvStore.Client;
using KvStore.Client.Users;

namespace KvStore.Cli.Commands;

/// <summary>
/// Parses the arguments that specify a permission. Empty values are rejected, so that an unset script variable cannot
/// select all keys.
/// </summary>
internal sealed class PermissionArguments
{
    public const string Admin = "admin";

    private readonly Argument<string> _right = new("RIGHT")
    {
        Description = "The permission: read, write, readwrite or admin",
    };
    private readonly Option<string?> _prefix = Text("--prefix", "PREFIX", "Apply to the keys with this prefix"),
        _only = Text("--only", "KEY", "Apply to this key only"),
        _start = Text("--start", "KEY", "Apply to the keys from this key (inclusive)"),
        _end = Text("--end", "KEY", "Apply to the keys up to this key (exclusive)");
    private readonly Option<string?> _locks = new("--locks")
    {
        Description = "Apply to the locks and elections whose names have this prefix", HelpName = "PREFIX",
    };
    private readonly Option<bool> _all = new("--all")
    {
        Description = "Apply to all keys in the keyspace, or in every keyspace with --keyspace '*'",
    };
    private readonly Option<string?> _on = new("--on")
    {
        Description = "The scope of an admin permission: cluster, users, backups or metrics", HelpName = "WHAT",
    };

    /// <summary>Either a permission on keys or locks, or an admin permission.</summary>
    internal sealed record ParsedPermission(KvPermission? Keys, KvAdmin Admin);

    public void AddTo(Command command)
    {
        _right.CompletionSources.Add("read", "write", "readwrite", Admin);
        _on.CompletionSources.Add("cluster", "users", "backups", "metrics");
        command.Add(_right);
        foreach (var option in (Option[])[_prefix, _only, _start, _end, _all, _locks, _on]) command.Add(option);
    }

    /// <exception cref="CommandException">The arguments do not specify exactly one permission.</exception>
    public ParsedPermission Read(ParseResult parsed, CommandContext context)
    {
        var (prefix, only, start, end) = (Given(_prefix), Given(_only), Given(_start), Given(_end));
        var (locks, on) = (Given(_locks), Given(_on));
        var named = ((string?[])[prefix, only, start ?? end, locks]).Count(text => text is not null)
            + (parsed.GetValue(_all) ? 1 : 0);
        if (parsed.GetValue(_right) == Admin)
            return named == 0 ? new ParsedPermission(null, AdminOf(on))
                : throw Usage("the admin permission does not apply to keys or locks; use --on");
        var access = AccessOf(parsed.GetValue(_right));
        if (named != 1 || on is not null)
            throw Usage("specify exactly one of --prefix, --only, --start/--end, --all and --locks; --on applies only "
                + "to admin");
        if (locks is not null) return new ParsedPermission(KvPermission.OnLocks(access, locks), KvAdmin.None);
        var keys = prefix is not null ? KvRange.Prefix(context.Keys.Read(prefix))
            : only is not null ? KvRange.Single(context.Keys.Read(only))
            : new KvRange(context.Keys.Read(start ?? ""), context.Keys.Read(end ?? ""));
        return new ParsedPermission(new KvPermission(access, keys, context.Keyspace), KvAdmin.None);

        string? Given(Option<string?> option) =>
            parsed.GetValue(option) is "" ? throw Usage($"{option.Name} is empty") : parsed.GetValue(option);
    }

    private static KvAccess AccessOf(string? word) => word switch
    {
        "read" => KvAccess.Read,
        "write" => KvAccess.Write,
        "readwrite" => KvAccess.ReadWrite,
        _ => throw Usage($"'{word}' is not a valid permission; expected read, write, readwrite or admin"),
    };

    private static KvAdmin AdminOf(string? word) => word switch
    {
        "cluster" => KvAdmin.Cluster,
        "users" => KvAdmin.Users,
        "backups" => KvAdmin.Backups,
        "metrics" => KvAdmin.Metrics,
        _ => throw Usage("the admin permission requires --on with cluster, users, backups or metrics"),
    };

    private static BytesOption<string?> Text(string name, string helpName, string description) =>
        new(name) { Description = description, HelpName = helpName };

    private static CommandException Usage(string why) => new(ExitCode.Usage, why);
}
