using System.CommandLine;
using System.Globalization;
using KvStore.Cli.Bundles;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

internal static class DebugCommand
{
    private const string DoesBundle = """
        Writes the status, settings, metrics, events, slow calls and recent logs of all reachable nodes to one archive.

        The archive contains no values, key names or secrets. It does contain addresses, paths, and the names of keyspaces and users. No quorum is needed. Missing nodes are reported, but the command fails only if no node answers.
        """;

    public static Command Build(CommandBuilder builder)
    {
        var file = new Argument<string?>("FILE")
        {
            Description = "The new .tar.gz file, which only you can read (0600). Default: kvstore-debug-TIME.tar.gz",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var bundle = CommandBuilder.New("bundle", DoesBundle, "kvctl debug bundle incident.tar.gz");
        bundle.Add(file);
        var command = CommandBuilder.New("debug", "Collects information for troubleshooting.", "kvctl debug bundle");
        command.Add(
            builder.Runs(bundle, (parsed, context, token) => BundleAsync(parsed.GetValue(file), context, token)));
        return command;
    }

    private static async Task<ExitCode> BundleAsync(string? path, CommandContext context,
        CancellationToken cancellationToken)
    {
        var now = Ambient.Time.GetUtcNow();
        var name = string.Create(CultureInfo.InvariantCulture, $"kvstore-debug-{now:yyyyMMdd'T'HHmmss'Z'}");
        path ??= $"{name}.tar.gz";
        if (Path.Exists(path))
            throw new CommandException(ExitCode.Error, $"{path} already exists. Delete it, or choose another name.");
        var bundle = await context
            .DiagnoseAsync(diagnostics => DebugBundle.CollectAsync(diagnostics, now, cancellationToken));
        var (nodes, missing) = bundle.Inspection;
        MissingNodes.Report(context, missing);
        if (nodes.Count == 0)
            throw new CommandException(ExitCode.Unavailable, "no node answered, so no bundle was written");
        foreach (var (node, omission) in bundle.Omissions)
            context.Console.Error.WriteLine($"kvctl: the bundle lacks a part of node {node}: {omission}");
        BundleArchive.Write(path, name, bundle.Files());
        context.Print(CommandOutput.One(("file", path), ("nodes", nodes.Count), ("missing_nodes", missing.Count)));
        return ExitCode.Ok;
    }
}
