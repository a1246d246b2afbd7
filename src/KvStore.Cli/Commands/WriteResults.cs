using System.Text;
using KvStore.Cli.Output;

namespace KvStore.Cli.Commands;

/// <summary>Formats the common output of write commands, `revision N`.</summary>
internal static class WriteResults
{
    public static CommandOutput Revision(ulong revision, params (string Name, object? Value)[] more)
    {
        var fields = CommandOutput.One([.. more, ("revision", revision)]);
        return new CommandOutput
        {
            Columns = fields.Columns, Rows = fields.Rows, IsList = false,
            Text = Encoding.UTF8.GetBytes($"revision {revision}\n"),
        };
    }
}
