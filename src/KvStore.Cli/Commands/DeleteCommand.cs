using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Cli.Commands;

internal static class DeleteCommand
{
    private const string Does = """
        Deletes a key, or all keys in a prefix or interval.
        For one key, prints the revision of the write, or exits with code 3 if the key does not exist.
        For many keys, prints their number. Keys that share their prefix up to the first '/' are deleted atomically.
        If they are too many for one transaction or for a node's memory, they are deleted in several steps.
        """;

    internal sealed record Options(KvBytes Key, KvWriteOptions Write);

    private enum Mode { AtomicIfPossible, InSteps }

    public static Command Build(CommandBuilder builder)
    {
        var key = new BytesArgument<string?>("KEY")
        {
            Description = "The key to delete", Arity = ArgumentArity.ZeroOrOne,
        };
        var prefix = new BytesOption<string?>("--prefix")
        {
            Description = "Delete all keys with this prefix", HelpName = "P",
        };
        var start = new BytesOption<string?>("--start")
        {
            Description = "Delete keys from this key (inclusive)", HelpName = "KEY",
        };
        var end = new BytesOption<string?>("--end")
        {
            Description = "Delete keys up to this key (exclusive)", HelpName = "KEY",
        };
        var all = new Option<bool>("--all") { Description = "Delete all keys in the keyspace" };
        var inSteps = new Option<bool>("--in-steps")
        {
            Description =
                "Delete in short steps without trying one transaction first, which could hold up other clients",
        };
        var command = CommandBuilder.New("del", Does, "kvctl put old/1 x && kvctl del --prefix old/");
        command.Add(key);
        foreach (var option in (Option[])[prefix, start, end, all, inSteps]) command.Add(option);
        var fence = FenceOption.On(command);
        command.Validators.Add(result =>
        {
            var interval = !string.IsNullOrEmpty(result.GetValue(start)) || !string.IsNullOrEmpty(result.GetValue(end));
            var given = (result.GetValue(key) is not null ? 1 : 0)
                + (!string.IsNullOrEmpty(result.GetValue(prefix)) ? 1 : 0) + (interval ? 1 : 0)
                + (result.GetValue(all) ? 1 : 0);
            // Treat an empty prefix or interval as missing, so that an unset script variable cannot delete all keys.
            if (given != 1)
                result.AddError(
                    "specify exactly one of KEY, --prefix, --start/--end and --all; an empty prefix or interval is not "
                    + "accepted");
        });
        return builder.Runs(command, (parsed, context, token) =>
        {
            var write = new KvWriteOptions { Fence = fence.Read(parsed) };
            if (parsed.GetValue(key) is { } one)
                return RunAsync(new Options(context.Keys.Read(one), write), context, token);
            var range = parsed.GetValue(all) ? KvRange.All
                : parsed.GetValue(prefix) is { Length: > 0 } ? KvRange.Prefix(Bound(prefix))
                : new KvRange(Bound(start), Bound(end));
            var mode = parsed.GetValue(inSteps) ? Mode.InSteps : Mode.AtomicIfPossible;
            return DeleteAllAsync(range, mode, write, context, token);

            // Only an omitted bound is open. The check follows the decoding, because base64 ignores white space.
            KvBytes Bound(Option<string?> option) => parsed.GetValue(option) is not { } text ? default
                : context.Keys.Read(text) is { Length: > 0 } bound ? bound
                : throw new CommandException(ExitCode.Usage, EmptyArgumentCheck.MessageFor(option.Name));
        });
    }

    internal static async Task<ExitCode> RunAsync(Options options, CommandContext context,
        CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var result = await client.DeleteAsync(options.Key, options.Write, cancellationToken);
        if (!result.Existed)
        {
            context.Console.Error.WriteLine($"kvctl: key '{context.Show(options.Key)}' does not exist");
            return ExitCode.NotFound;
        }
        context.Print(WriteResults.Revision(result.Revision));
        return ExitCode.Ok;
    }

    private static async Task<ExitCode> DeleteAllAsync(KvRange range, Mode mode, KvWriteOptions write,
        CommandContext context, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        var deleted = mode == Mode.InSteps ? null
            : await TryDeleteAtomicallyAsync(client, context.Keyspace, range, write, cancellationToken);
        try
        {
            // DeleteAsync tries one transaction per colocation unit, which has just failed if there is only one unit.
            deleted ??= mode == Mode.InSteps || IsInOneUnit(range)
                ? await client.DeleteInStepsAsync(range, write, cancellationToken)
                : await client.DeleteAsync(range, write, cancellationToken);
        }
        catch (Exception e) when (e is KvException or OperationCanceledException)
        {
            context.Console.Error.WriteLine("kvctl: some keys may have been deleted before the command failed");
            throw;
        }
        context.Print(
            new CommandOutput
            {
                Columns = ["deleted"], Rows = [[deleted.Value]], IsList = false,
                Text = Encoding.UTF8.GetBytes($"{deleted}\n"),
            });
        return ExitCode.Ok;
    }

    /// <summary>Whether all keys of an interval share the prefix up to the first '/'.</summary>
    private static bool IsInOneUnit(KvRange range)
    {
        var slash = range.Start.Span.IndexOf((byte)'/');
        if (slash < 0 || range.End.Length == 0) return false;

        var unit = KvRange.Prefix(range.Start.Memory[..(slash + 1)]);
        return range.End.Span.SequenceCompareTo(unit.End.Span) <= 0;
    }

    private static async Task<bool> IsShardedByPrefixAsync(KvClient client, string keyspace,
        CancellationToken cancellationToken)
    {
        var map = await client.Cluster.MapAsync(cancellationToken);
        return map.Keyspaces.Any(each => each.Name == keyspace && each.Sharding == KvSharding.ByPrefix);
    }

    /// <returns>The number of deleted keys, or null if one transaction cannot cover the interval.</returns>
    private static async Task<long?> TryDeleteAtomicallyAsync(KvClient client, string keyspace, KvRange range,
        KvWriteOptions write, CancellationToken cancellationToken)
    {
        // One transaction for many prefixes would hold up the writers of all their groups at once.
        var hasValidBounds = range.End.Length == 0 || range.Start.Span.SequenceCompareTo(range.End.Span) < 0;
        var spansPrefixes =
            hasValidBounds && !IsInOneUnit(range) && !client.Prefix.Contains('/', StringComparison.Ordinal);
        if (spansPrefixes && await IsShardedByPrefixAsync(client, keyspace, cancellationToken)) return null;

        // The operation needs a non-empty start key, so use the smallest possible key.
        if (range.Start.Length == 0) range = range with { Start = new byte[] { 0 } };
        try
        {
            return (await client.Transaction().Then(KvOperation.Delete(range)).CommitAsync(write, cancellationToken))
                .Delete(0).Deleted;
        }
        // Return null if one transaction cannot delete the interval. The server reports an interval with too many keys
        // as an invalid argument, so that error is caught too, unless the interval's bounds are themselves invalid.
        catch (KvException e) when (e is { Reason: KvErrorReason.MemoryFull, OutcomeUnknown: false }
            || (e is KvInvalidArgumentException && hasValidBounds))
        {
            return null;
        }
    }
}
