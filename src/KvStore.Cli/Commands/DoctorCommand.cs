using System.CommandLine;
using KvStore.Cli.Output;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli.Commands;

internal static class DoctorCommand
{
    private const string Does = """
        Finds the cluster's problems, and prints each with its evidence, its effect and the next command.
        It asks all nodes and endpoints, tries a read in each group, and needs no quorum. Exits with code 0 if nothing
        is wrong, with 5 if no node responds, and with 1 for any other problem.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var expectBackup = new Option<bool>("--expect-backup")
        {
            Description = "Report a problem if no continuous backup has started",
        };
        var command = CommandBuilder.New("doctor", Does, "kvctl doctor");
        command.Add(expectBackup);
        return builder.Runs(command, (parsed, context, token) =>
        {
            var options = new KvDiagnosisOptions
            {
                ExpectsBackup = parsed.GetValue(expectBackup), ExpectsAllEndpoints = !context.HasDefaultEndpoints,
            };
            return RunAsync(context, options, token);
        });
    }

    private static async Task<ExitCode> RunAsync(CommandContext context, KvDiagnosisOptions options,
        CancellationToken cancellationToken)
    {
        var diagnosis =
            await context.DiagnoseAsync(diagnostics => diagnostics.DiagnoseAsync(options, cancellationToken));
        if (context.Format == OutputFormat.Json) context.Print(Fields(diagnosis));
        else new DiagnosisPrinter(context.Console).Print(diagnosis);
        return diagnosis.Problems switch
        {
            [] => ExitCode.Ok,
            [{ Kind: "no_response" }] => ExitCode.Unavailable,
            _ => ExitCode.Error,
        };
    }

    private static string SeverityOf(KvProblem problem) => problem.IsCritical ? "critical" : "warning";

    private static CommandOutput Fields(KvDiagnosis diagnosis) => CommandOutput.One(
        ("problems", Rows(diagnosis.Problems)), ("cluster_id", diagnosis.ClusterId),
        ("examined_nodes", Column("id", diagnosis.ExaminedNodes)),
        ("serving_groups", Column("id", diagnosis.ServingGroups)),
        ("not_examined", Column("text", diagnosis.NotExamined)));

    private static CommandOutput Column<T>(string name, IEnumerable<T> values) =>
        CommandOutput.List([name], values.Select(value => new object?[] { value }));

    private static CommandOutput Rows(IReadOnlyList<KvProblem> problems) =>
        CommandOutput.List(
            ["kind", "severity", "nodes", "summary", "evidence", "effect", "remedy", "command", "runbook"],
            problems.Select(problem => new object?[]
            {
                problem.Kind, SeverityOf(problem), Column("node", problem.Nodes),
                problem.Summary, problem.Evidence, problem.Effect, problem.Remedy, problem.Command, problem.Runbook,
            }));
}
