using System.CommandLine;
using System.Globalization;
using KvStore.Cli.Recovery;

namespace KvStore.Cli.Commands;

/// <summary><c>kvctl cluster recover</c>.</summary>
internal static class RecoverCommand
{
    public static Command Build(CommandBuilder builder)
    {
        var lost = new Option<ulong[]>("--lost")
        {
            Description = "The ids of the nodes that are permanently lost, such as 2,3, unless they were replaced",
            HelpName = "NODE,...", AllowMultipleArgumentsPerToken = false, CustomParser = Nodes,
        };
        var abandon = new Option<string?>("--abandon")
        {
            Description = "Give up the keys of these keyspaces, separated by commas, in groups that have no voter left",
            HelpName = "NAMES",
        };
        var yes = new Option<bool>("--yes") { Description = "Do not ask for confirmation" };
        var command = CommandBuilder.New("recover",
            "Performs disaster recovery: resumes service on the surviving nodes after a permanent loss of quorum. "
            + "Acknowledged writes can be lost.",
            "kvctl cluster recover --lost 2,3");
        command.Add(lost);
        command.Add(abandon);
        command.Add(yes);
        return builder.Runs(command, (parsed, context, token) => ClusterRecovery.RunAsync(
            new ClusterRecovery.Options([.. (parsed.GetValue(lost) ?? []).Distinct()],
                parsed.GetValue(abandon)?.Split(',', StringSplitOptions.TrimEntries) ?? [], parsed.GetValue(yes)),
            context, token));
    }

    private static ulong[]? Nodes(System.CommandLine.Parsing.ArgumentResult result)
    {
        var nodes = new List<ulong>();
        foreach (var text in result.Tokens.SelectMany(token => token.Value.Split(',')))
        {
            if (!ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var node))
            {
                result.AddError($"--lost is '{text}'; expected node ids, such as 2,3");
                return null;
            }
            nodes.Add(node);
        }
        return [.. nodes];
    }
}
