using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Cli.Recovery;
using KvStore.Client.Repair;

namespace KvStore.Cli.Commands;

internal static class LostKeysCommand
{
    private const string Does = """
        Lists the keys of which no replica has an intact copy. Run kvctl replica verify first, to find all corruption.

        Exit code 1 means that keys are lost, and 5 that the list is uncertain because a node or group is unavailable.
        """;

    private const int LimitDefault = 1000;

    public static Command Build(CommandBuilder builder)
    {
        var limit = new Option<int>("--limit")
        {
            Description = "Stop after N keys; 0 means no limit",
            HelpName = "N",
            DefaultValueFactory = _ => LimitDefault,
        };
        var command = CommandBuilder.New("lost-keys", Does, "kvctl replica lost-keys");
        command.Add(limit);
        return builder.Runs(command, (parsed, context, token) => RunAsync(parsed.GetValue(limit), context, token));
    }

    private static async Task<ExitCode> RunAsync(int limit, CommandContext context, CancellationToken cancellationToken)
    {
        if (limit < 0) throw new CommandException(ExitCode.Usage, "--limit must not be negative");
        var shown = limit is 0 or int.MaxValue ? int.MaxValue - 1 : limit;

        await using var client = await context.ConnectAsync(cancellationToken);
        var survey = await LostKeySurvey.TakeAsync(client, shown + 1, cancellationToken);
        var rows = survey.Groups.SelectMany(group => group.Lost.Keys.Select(lost => RowOf(group.Id, lost, context)));
        context.Print(CommandOutput.List(["keyspace", "key", "lost", "revision", "group"], rows.Take(shown)));

        foreach (var note in NotesOn(survey, shown)) context.Console.Error.WriteLine($"kvctl: {note}");
        return survey is { Doubt: not null } or { Failures.Count: > 0 } ? ExitCode.Unavailable
            : survey.Groups.Count > 0 ? ExitCode.Error : ExitCode.Ok;
    }

    private static object?[] RowOf(ulong group, KvLostKey lost, CommandContext context) =>
        [lost.Keyspace, context.Keys.Write(lost.Key), lost.IsCurrent ? "current" : "old", lost.Revision, group];

    private static IEnumerable<string> NotesOn(LostKeySurvey survey, int shown)
    {
        foreach (var failure in survey.Failures) yield return failure;
        if (survey.Keys.Skip(shown).Any()) yield return "more keys are lost; pass --limit 0 to list all of them";
        if (survey.Keys.FirstOrDefault(lost => lost.KeyBytes > lost.Key.Memory.Length) is { } shortened)
            yield return $"only the first {shortened.Key.Memory.Length} bytes of longer keys are shown";

        if (survey.Doubt is { } doubt) yield return $"{doubt}. Start all nodes, and repeat this command.";
        else if (survey.Groups.Count > 0)
            yield return "save this list and the output of `kvctl backup show`, and run `kvctl replica accept-loss`. "
                + "Then restore the keys from a backup or a recovery point that precedes their deletion.";
    }
}
