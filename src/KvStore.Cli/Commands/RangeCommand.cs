using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client;

namespace KvStore.Cli.Commands;

internal static class RangeCommand
{
    private const string RangeId = "The range id, as shown by kvctl range list";

    public static Command Build(CommandBuilder builder)
    {
        var command = CommandBuilder.New("range", "Lists, splits, moves and merges ranges, and spreads prefixes.",
            "kvctl range list");
        command.Add(List(builder));
        command.Add(Split(builder));
        command.Add(Move(builder));
        command.Add(Merge(builder));
        command.Add(SpreadCommand.Build(builder));
        return command;
    }

    private static Command List(CommandBuilder builder) => builder.Runs(
        CommandBuilder.New("list",
            "Lists the ranges of all keyspaces with their bounds, group, leader, size and load, and the split, move or "
            + "merge that is running. An empty bound is the start or the end of the keyspace.", "kvctl range list"),
        async (_, context, token) =>
        {
            await using var client = await context.ConnectAsync(token);
            var ranges = await client.Cluster.ListRangesAsync(null, token);
            context.Print(RangeTables.Statuses(ranges, context.Keys, context.Format));
            return ExitCode.Ok;
        });

    private static Command Split(CommandBuilder builder)
    {
        var key = new BytesArgument<string>("KEY") { Description = "The first key of the upper part" };
        var group = new Option<ulong?>("--to")
        {
            Description = "The group that receives one part. By default, a group with few ranges", HelpName = "GROUP",
        };
        var lower = new Option<bool>("--lower") { Description = "Move the lower part instead of the upper part" };
        var range = new Option<ulong?>("--range")
        {
            Description = "Fail unless the key lies in the range with this id", HelpName = "RANGE",
        };
        var command = CommandBuilder.New("split",
            "Divides a range at a key, hands one part to another group, and waits until that is complete. Both parts "
            + "get new range ids.", "kvctl range split order/");
        command.Add(key);
        command.Add(group);
        command.Add(lower);
        command.Add(range);
        return builder.Runs(command, (parsed, context, token) =>
        {
            if (parsed.GetValue(group) == 0 || parsed.GetValue(range) == 0)
                throw new CommandException(ExitCode.Usage, "--to and --range take ids from 1 on");
            var (at, options) = (context.Keys.Read(parsed.GetValue(key)!), new KvSplitOptions
            {
                TargetGroup = parsed.GetValue(group) ?? 0, MoveLower = parsed.GetValue(lower),
                Range = parsed.GetValue(range) ?? 0,
            });
            return RunAsync(context, cluster => cluster.SplitRangeAsync(at, options, token), token);
        });
    }

    private static Command Move(CommandBuilder builder)
    {
        var range = new Argument<ulong>("RANGE") { Description = RangeId };
        var group = new Argument<ulong>("GROUP") { Description = "The target group, as shown by kvctl group list" };
        var command = CommandBuilder.New("move", "Hands a range to another group, and waits until that is complete.",
            "kvctl range move 1 2");
        command.Add(range);
        command.Add(group);
        return builder.Runs(command, (parsed, context, token) => RunAsync(context, async cluster =>
            [await cluster.MoveRangeAsync(parsed.GetValue(range), parsed.GetValue(group), token)],
            token));
    }

    private static Command Merge(CommandBuilder builder)
    {
        var range = new Argument<ulong>("RANGE") { Description = RangeId };
        var other = new Argument<ulong>("NEIGHBOUR") { Description = "The id of the range before or after it" };
        var now = new Option<bool>("--now")
        {
            Description = "Merge even if the ranges still have history. Watches and snapshots that need it then fail",
        };
        var command = CommandBuilder.New("merge",
            "Merges two neighbouring ranges of one group that hold at most 16 MiB together. The new range has a new "
            + "id and no history.", "kvctl range merge 7 8 --now");
        command.Add(range);
        command.Add(other);
        command.Add(now);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var (first, second) = (parsed.GetValue(range), parsed.GetValue(other));
            var mode = parsed.GetValue(now) ? KvMergeMode.DiscardHistory : KvMergeMode.OnlyWithoutHistory;
            return RunAsync(context,
                async cluster => [await cluster.MergeRangesAsync(first, second, mode, token)],
                token);
        });
    }

    private static async Task<ExitCode> RunAsync(CommandContext context,
        Func<IKvCluster, Task<IReadOnlyList<KvRangePlace>>> handOff, CancellationToken cancellationToken)
    {
        await using var client = await context.ConnectAsync(cancellationToken);
        context.Print(RangeTables.Places(await handOff(client.Cluster), context.Keys));
        return ExitCode.Ok;
    }
}
