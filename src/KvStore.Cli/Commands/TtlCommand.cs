using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>Shows, sets or clears the TTL of a key.</summary>
internal static class TtlCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The key to inspect or change" };
        var time = new Argument<string?>("TIME")
        {
            Description = "The new TTL, counted from now, such as 30s or 12h", Arity = ArgumentArity.ZeroOrOne,
        };
        var clear = new Option<bool>("--clear") { Description = "Remove the TTL, so that the key does not expire" };
        var command =
            CommandBuilder.New("ttl",
                "Shows, sets or clears the TTL (time to live) of a key. Prints the remaining TTL, or 'none'. The exit "
                + "code is 3 if the key does not exist.",
                "kvctl put session abc --ttl 30s && kvctl ttl session 5m");
        command.Add(key);
        command.Add(time);
        command.Add(clear);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var name = context.Keys.Read(parsed.GetValue(key)!);
            return (parsed.GetValue(time), parsed.GetValue(clear)) switch
            {
                (null, false) => ShowAsync(name, context, token),
                (null, true) => SetAsync(name, null, context, token),
                ({ } text, false) => SetAsync(name, TtlOptions.Parse(text, "TIME"), context, token),
                _ => throw new CommandException(ExitCode.Usage, "ttl: TIME and --clear cannot be combined"),
            };
        });
    }

    private static async Task<ExitCode> ShowAsync(KvBytes key, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (await client.GetAsync(key, cancellationToken) is not { } entry)
            return ReportMissing(key, context);
        ReportLease(entry, context);
        return Print(key, entry.TimeToLive, context);
    }

    private static async Task<ExitCode> SetAsync(KvBytes key, TimeSpan? timeToLive, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        if (!await client.SetTimeToLiveAsync(key, timeToLive, cancellationToken))
            return ReportMissing(key, context);
        // When the TTL is cleared, report any lease of the key. Setting a TTL detaches the key from its lease, but
        // clearing the TTL does not.
        if (timeToLive is null && await client.GetAsync(key, cancellationToken) is { } entry)
            ReportLease(entry, context);
        return Print(key, timeToLive, context);
    }

    private static void ReportLease(KvEntry entry, CommandContext context)
    {
        if (entry.Lease.IsNone) return;
        context.Console.Error.WriteLine(
            $"kvctl: key '{context.Show(entry.Key)}' has no TTL of its own, but expires with its lease {entry.Lease}. "
            + "To keep the key, put it again without a lease.");
    }

    private static ExitCode Print(KvBytes key, TimeSpan? timeToLive, CommandContext context)
    {
        long? milliseconds = timeToLive is { } ttl ? (long)Math.Ceiling(ttl.TotalMilliseconds) : null;
        var fields = CommandOutput.One(("key", context.Keys.Write(key)), ("ttl_ms", milliseconds));
        var text = milliseconds is null ? "none\n" : FormattableString.Invariant($"{milliseconds / 1000m:0.###}s\n");
        context.Print(
            new CommandOutput
            {
                Columns = fields.Columns, Rows = fields.Rows, IsList = false, Text = Encoding.UTF8.GetBytes(text),
            });
        return ExitCode.Ok;
    }

    private static ExitCode ReportMissing(KvBytes key, CommandContext context)
    {
        context.Console.Error.WriteLine($"kvctl: key '{context.Show(key)}' does not exist");
        return ExitCode.NotFound;
    }
}
