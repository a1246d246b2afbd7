using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Leases;

namespace KvStore.Cli.Commands;

internal static class LeaseCommand
{
    /// <summary>Whether `keep-alive` exits after one renewal.</summary>
    internal enum Renewals
    {
        One,
        UntilInterrupted,
    }

    public static Command Build(CommandBuilder builder)
    {
        var command =
            CommandBuilder.New("lease",
                "Manages leases. Keys that are attached to a lease are deleted when it expires or is revoked.",
                "kvctl put worker/1 here --lease $(kvctl lease grant 30s)");
        command.Add(Grant(builder));
        command.Add(Revoke(builder));
        command.Add(KeepAlive(builder));
        command.Add(TimeToLive(builder));
        command.Add(
            builder.Runs(CommandBuilder.New("list", "Lists the ids of the active leases.", "kvctl lease list"),
                (_, context, token) => ListAsync(context, token)));
        return command;
    }

    private static Command Grant(CommandBuilder builder)
    {
        var time = new Argument<string>("TTL")
        {
            Description =
                "The time to live without a renewal, such as 30s, 5m or 48h; from 1s to "
                + $"{KvLeases.TimeToLiveMax.TotalHours:0}h",
        };
        var near = new BytesOption<string?>("--near")
        {
            Description = "Grant the lease in the Raft group that stores this key", HelpName = "KEY",
        };
        var command =
            CommandBuilder.New("grant",
                "Grants a lease with a time to live (TTL) and prints its id.", "kvctl lease grant 30s --near worker/1");
        command.Add(time);
        command.Add(near);
        return builder.Runs(command,
            (parsed, context, token) =>
                GrantAsync(Durations.Parse(parsed.GetValue(time)!, "TTL", KvLeases.TimeToLiveMax),
                    context.Keys.Read(parsed.GetValue(near) ?? ""), context, token));
    }

    private static Command Revoke(CommandBuilder builder)
    {
        var lease = Id();
        var command =
            CommandBuilder.New("revoke", "Revokes a lease immediately and deletes its keys.",
                "kvctl lease revoke $(kvctl lease grant 30s)");
        command.Add(lease);
        return builder.Runs(command,
            (parsed, context, token) => RevokeAsync(LeaseIds.Parse(parsed.GetValue(lease)!), context, token));
    }

    private static Command KeepAlive(CommandBuilder builder)
    {
        var lease = Id();
        var once = new Option<bool>("--once") { Description = "Renew the lease once and exit" };
        var command =
            CommandBuilder.New("keep-alive",
                "Renews a lease periodically, until interrupted or until the lease expires or is revoked.",
                "kvctl lease keep-alive $(kvctl lease grant 30s) --once");
        command.Add(lease);
        command.Add(once);
        return builder.RunsUntilInterrupted(command,
            (parsed, context, token) =>
                KeepAliveAsync(LeaseIds.Parse(parsed.GetValue(lease)!),
                    parsed.GetValue(once) ? Renewals.One : Renewals.UntilInterrupted, context, token));
    }

    private static Command TimeToLive(CommandBuilder builder)
    {
        var lease = Id();
        var keys = new Option<bool>("--keys") { Description = "List the attached keys instead of the times" };
        var command =
            CommandBuilder.New("ttl", "Shows the TTL of a lease and its remaining time.",
                "kvctl lease ttl $(kvctl lease grant 30s) --keys");
        command.Add(lease);
        command.Add(keys);
        return builder.Runs(command, (parsed, context, token) =>
            TimeToLiveAsync(LeaseIds.Parse(parsed.GetValue(lease)!),
                parsed.GetValue(keys) ? KvLeaseContent.TimesAndKeys : KvLeaseContent.Times, context, token));
    }

    private static Argument<string> Id() =>
        new("LEASE") { Description = "The lease id, as printed by kvctl lease grant" };

    internal static async Task<ExitCode> GrantAsync(TimeSpan timeToLive, KvBytes near, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var lease =
            await client.Leases.GrantUnattendedAsync(timeToLive, new KvLeaseOptions { NearKey = near },
                cancellationToken);
        var fields = CommandOutput.One(("lease", lease.ToString()), ("ttl_ms", (long)timeToLive.TotalMilliseconds));
        context.Print(
            new CommandOutput
            {
                Columns = fields.Columns, Rows = fields.Rows, IsList = false,
                Text = Encoding.UTF8.GetBytes($"{lease}\n"),
            });
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> RevokeAsync(KvLeaseId lease, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        await client.Leases.RevokeAsync(lease, cancellationToken);
        context.Console.Error.WriteLine($"kvctl: lease {lease} was revoked");
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> KeepAliveAsync(KvLeaseId lease, Renewals renewals, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        while (true)
        {
            await client.Leases.KeepAliveAsync(lease, cancellationToken);
            var status =
                await client.Leases.TimeToLiveAsync(lease, KvLeaseContent.Times, cancellationToken);
            context.Print(Describe(status));
            if (renewals == Renewals.One) return ExitCode.Ok;
            await Ambient.Delay(status.TimeToLive / 3, cancellationToken).ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing);
            // An interrupt is the normal way to end this command.
            if (cancellationToken.IsCancellationRequested) return ExitCode.Ok;
        }
    }

    internal static async Task<ExitCode> TimeToLiveAsync(KvLeaseId lease, KvLeaseContent content,
        CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var status = await client.Leases.TimeToLiveAsync(lease, content, cancellationToken);
        context.Print(content == KvLeaseContent.Times
            ? Describe(status)
            : CommandOutput.List(["keyspace", "key"],
                status.Keys.Select(key => new object?[] { key.Keyspace, context.Keys.Write(key.Key) })));
        return ExitCode.Ok;
    }

    internal static async Task<ExitCode> ListAsync(CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var leases = new List<object?[]>();
        await foreach (var lease in client.Leases.ListAsync(cancellationToken))
            leases.Add([lease.ToString()]);
        context.Print(CommandOutput.List(["lease"], leases));
        return ExitCode.Ok;
    }

    private static CommandOutput Describe(KvLeaseStatus status) =>
        CommandOutput.One(("lease", status.Id.ToString()), ("ttl_ms", (long)status.TimeToLive.TotalMilliseconds),
            ("remaining_ms", (long)status.Remaining.TotalMilliseconds));
}
