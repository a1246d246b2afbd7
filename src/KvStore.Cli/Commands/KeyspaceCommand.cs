using System.CommandLine;
using KvStore.Cli.Exchange;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class KeyspaceCommand
{
    private const string NoQuota = "none";

    private static readonly (string Name, KvSharding Mode)[] Modes =
        [("anywhere", KvSharding.Anywhere), ("prefix", KvSharding.ByPrefix), ("never", KvSharding.Never)];

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("keyspace",
            "Creates, lists and drops keyspaces, and sets their quotas and placement policies.", "kvctl keyspace list");
        command.Add(Create(builder));
        command.Add(List(builder));
        command.Add(Quota(builder));
        command.Add(PlaceCommand.Build(builder));
        command.Add(Drop(builder));
        return command;
    }

    private static Command Create(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "1 to 63 lowercase letters, digits, - and _" };
        var sharding = new Option<string?>("--sharding")
        {
            Description = "Where the keyspace may be cut into ranges: at any key, between prefixes that end with the "
                + "first /, or never. It cannot be changed later. Default: anywhere",
            HelpName = "anywhere|prefix|never",
        };
        var quota = new Option<string?>("--quota")
        {
            Description = "The limit on the size of all keys and values, such as 10GiB. Default: none",
            HelpName = "SIZE",
        };
        var etcd = new Option<bool>("--etcd")
        {
            Description = "Create an unsharded keyspace for the etcd API, with its own leases and Raft group",
        };
        var ownLocks = new Option<bool>("--own-locks")
        {
            Description = "Separate the locks, elections and jobs from those of other keyspaces, which is the default. "
                + "With --if-not-exists, fail if the keyspace shares them",
        };
        var sharedLocks = new Option<bool>("--shared-locks")
        {
            Description = "Share the locks, elections and jobs with the keyspace default. It cannot be changed later",
        };
        var ifNotExists = new Option<bool>("--if-not-exists")
        {
            Description = "Succeed if the keyspace already exists with the same sharding",
        };
        var command = CommandBuilder.New("create",
            "Creates an empty keyspace. Other commands use it with --keyspace NAME.",
            "kvctl keyspace create orders");
        command.Add(name);
        command.Add(sharding);
        command.Add(quota);
        command.Add(etcd);
        command.Add(ownLocks);
        command.Add(sharedLocks);
        command.Add(ifNotExists);
        command.Validators.Add(result =>
        {
            if (result.GetValue(etcd) && result.GetValue(sharding) is not (null or "never"))
                result.AddError("--etcd cannot be combined with --sharding, because an etcd keyspace is never sharded");
            if (result.GetValue(ownLocks) && result.GetValue(sharedLocks))
                result.AddError("--own-locks cannot be combined with --shared-locks");
        });
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var options = new KvKeyspaceOptions
            {
                Sharding = ParseSharding(parsed.GetValue(sharding) ?? Modes[0].Name),
                QuotaBytes = ParseQuota(parsed.GetValue(quota) ?? NoQuota, quota.Name),
                IfNotExists = parsed.GetValue(ifNotExists), IsEtcd = parsed.GetValue(etcd),
            };
            if (parsed.GetValue(ownLocks) || parsed.GetValue(sharedLocks))
                options = options with { OwnLocks = parsed.GetValue(ownLocks) };

            await using var client = await context.ConnectAsync(token);
            context.Print(Describe(
                await client.Keyspaces.CreateAsync(parsed.GetValue(name)!, options, token)));
            return ExitCode.Ok;
        });
    }

    private static Command List(CommandBuilder builder) => builder.Runs(
        CommandBuilder.New("list",
            "Lists the keyspaces with their sharding, ranges, keys, size and quota. Sizes are the bytes of the keys "
            + "and values in one replica.", "kvctl keyspace list"),
        async (_, context, token) =>
        {
            await using var client = await context.ConnectAsync(token);
            var (keyspaces, exitCode) = await ListAsync(client, context.Console.Error, token);
            context.Print(CommandOutput.List(
                ["keyspace", "sharding", "ranges", "keys", "bytes", "quota", "state", "api", "placement"],
                keyspaces.Select(status => (object?[])
                [
                    status.Keyspace.Name, NameOf(status.Keyspace.Sharding), status.Ranges, status.Keys, status.Bytes,
                    status.Keyspace.QuotaBytes,
                    status.Keyspace.IsDropping ? "dropping" : status.IsLost ? "lost"
                        : status.Outage is not null ? "unavailable"
                        : status.Bytes >= status.Keyspace.QuotaBytes ? "full" : "ok",
                    status.Keyspace.IsEtcd ? "native,etcd" : "native", PlaceCommand.StateOf(status),
                ])));
            WarnOfOutages(keyspaces, context.Console.Error);
            return exitCode;
        });

    /// <summary>Without the meta group, an operator still sees the outages, but a script sees a failure.</summary>
    private static async Task<(IReadOnlyList<KvKeyspaceStatus>, ExitCode)> ListAsync(KvClient client, TextWriter error,
        CancellationToken cancellationToken)
    {
        try
        {
            return (await client.Keyspaces.ListAsync(cancellationToken), ExitCode.Ok);
        }
        catch (KvException e) when (e is KvUnavailableException or KvTimeoutException)
        {
            var stale = await client.Keyspaces.ListStaleAsync(cancellationToken);
            error.WriteLine(
                $"kvctl: the meta group has not confirmed this list, which may be outdated: {e.Message}");
            return (stale, ExitCode.Unavailable);
        }
    }

    public static void WarnOfOutages(IEnumerable<KvKeyspaceStatus> keyspaces, TextWriter error)
    {
        foreach (var status in keyspaces.Where(status => status.Outage is not null))
            error.WriteLine($"kvctl: the keyspace '{status.Keyspace.Name}' is "
                + $"{(status.IsLost ? "lost" : "unavailable")}: {status.Outage}");
    }

    private static Command Quota(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "The keyspace" };
        var size = new Argument<string>("SIZE") { Description = "A size such as 500MiB or 10GiB, or none" };
        var command = CommandBuilder.New("quota",
            "Sets or removes the storage quota of a keyspace. At the quota, writes that would enlarge the keyspace "
            + "fail, and deletes still work.", "kvctl keyspace quota orders 10GiB");
        command.Add(name);
        command.Add(size);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            var bytes = ParseQuota(parsed.GetValue(size)!, size.Name);
            await using var client = await context.ConnectAsync(token);
            context.Print(Describe(
                await client.Keyspaces.SetQuotaAsync(parsed.GetValue(name)!, bytes, token)));
            return ExitCode.Ok;
        });
    }

    private static Command Drop(CommandBuilder builder)
    {
        var name = new Argument<string>("NAME") { Description = "The keyspace" };
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation" };
        var keepGrants = new Option<bool>("--keep-grants")
        {
            Description = "Keep the permissions that name the keyspace, which then apply to a later one of that name",
        };
        var command = CommandBuilder.New("drop",
            "Deletes a keyspace with all its keys and the permissions that name it, and waits until that is complete. "
            + "Only a backup can bring the keys back.", "kvctl keyspace drop orders --yes");
        command.Add(name);
        command.Add(yes);
        command.Add(keepGrants);
        return builder.Runs(command, async (parsed, context, token) =>
        {
            await using var client = await context.ConnectAsync(token);
            var wanted = parsed.GetValue(name)!;
            var options = new KvKeyspaceDropOptions { KeepGrants = parsed.GetValue(keepGrants) };
            if (parsed.GetValue(yes)) await client.Keyspaces.DropAsync(wanted, options, token);
            else
                await client.Keyspaces
                    .DropAsync(await ConfirmAsync(client, wanted, context.Console, token), options, token);
            context.Print(CommandOutput.One(("keyspace", wanted), ("state", "dropped")));
            return ExitCode.Ok;
        });
    }

    /// <summary>
    /// Asks for confirmation and returns the keyspace that the user confirmed, because its name may meanwhile refer to
    /// a different keyspace.
    /// </summary>
    private static async Task<KvKeyspaceInfo> ConfirmAsync(KvClient client, string name, CliConsole console,
        CancellationToken cancellationToken)
    {
        var keyspace = (await ConfirmedKeyspaces.ReadAsync(client, cancellationToken)).Find(name)
            ?? throw new CommandException(ExitCode.NotFound, $"there is no keyspace '{name}'");
        if (keyspace.Created is null)
            throw new CommandException(ExitCode.Error, $"the keyspace '{name}' is built in and cannot be dropped");
        return keyspace.IsDropping || await console
            .ConfirmsAsync($"Delete the keyspace '{name}' with all its keys?", cancellationToken)
            ? keyspace
            : throw new CommandException(ExitCode.Error,
                "nothing has changed; pass --yes to drop the keyspace without confirmation");
    }

    private static CommandOutput Describe(KvKeyspaceInfo keyspace) => CommandOutput.One(
        ("keyspace", keyspace.Name), ("sharding", NameOf(keyspace.Sharding)), ("quota", keyspace.QuotaBytes));

    private static string NameOf(KvSharding mode) =>
        Array.Find(Modes, each => each.Mode == mode).Name ?? EnumText.Unknown(mode);

    private static KvSharding ParseSharding(string text) => Array.FindIndex(Modes, each => each.Name == text) switch
    {
        >= 0 and var found => Modes[found].Mode,
        _ => throw new CommandException(ExitCode.Usage,
            $"--sharding: '{text}' is not a sharding mode; expected anywhere, prefix or never"),
    };

    private static long? ParseQuota(string text, string name) => text == NoQuota ? null : ByteSizes.Parse(text, name);
}
