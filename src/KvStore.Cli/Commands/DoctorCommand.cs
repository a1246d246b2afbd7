using System.CommandLine;
using System.Text;
using KvStore.Cli.Output;
using KvStore.Client.Diagnostics;

namespace KvStore.Cli.Commands;

internal static class DoctorCommand
{
    private const string Does = """
        Finds the cluster's problems, and prints each with its evidence, its effect and the next command.
        It asks all nodes that it can reach, and needs no quorum. Exits with code 0 if nothing is wrong, with 5 if
        no node responds, and with 1 for any other problem.
        """;

    public static Command Build(CommandBuilder builder) => builder.Runs(
        CommandBuilder.New("doctor", Does, "kvctl doctor"), (_, context, token) => RunAsync(context, token));

    private static async Task<ExitCode> RunAsync(CommandContext context, CancellationToken cancellationToken)
    {
        var problems = await context.DiagnoseAsync(diagnostics =>
            diagnostics.FindProblemsAsync(cancellationToken: cancellationToken));
        if (context.Format == OutputFormat.Json) context.Print(Fields(problems));
        else Printers.Print(Paragraphs(problems), OutputFormat.Text, context.Console);
        return problems switch
        {
            [] => ExitCode.Ok,
            [{ Kind: "no_response" }] => ExitCode.Unavailable,
            _ => ExitCode.Error,
        };
    }

    private static string SeverityOf(KvProblem problem) => problem.IsCritical ? "critical" : "warning";

    private static CommandOutput Fields(IReadOnlyList<KvProblem> problems) => CommandOutput.One(("problems",
        CommandOutput.List(
            ["kind", "severity", "nodes", "summary", "evidence", "effect", "remedy", "command", "runbook"],
            problems.Select(problem => new object?[]
            {
                problem.Kind, SeverityOf(problem),
                CommandOutput.List(["node"], problem.Nodes.Select(node => new object?[] { node })),
                problem.Summary, problem.Evidence, problem.Effect, problem.Remedy, problem.Command, problem.Runbook,
            }))));

    private static CommandOutput Paragraphs(IReadOnlyList<KvProblem> problems) => new()
    {
        Columns = [], Rows = [], IsList = false,
        Text = Encoding.UTF8.GetBytes(
            problems.Count == 0 ? "No problems found.\n" : string.Join('\n', problems.Select(Paragraph))),
    };

    private static string Paragraph(KvProblem problem) => string.Concat(((string[])
    [
        $"{SeverityOf(problem).ToUpperInvariant()} {problem.Kind}: {problem.Summary}",
        $"  Evidence: {problem.Evidence}", $"  Effect:   {problem.Effect}", $"  Remedy:   {problem.Remedy}",
        $"  Next:     {problem.Command}",
    ]).Select(line => Printers.Cell(line) + "\n"));
}
