using System.CommandLine;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>The arguments PREFIX and NAME, which identify an index within the keyspace.</summary>
internal sealed class IndexArguments
{
    private readonly BytesArgument<string> _prefix = new("PREFIX") { Description = "The prefix of the records' keys" };
    private readonly Argument<string> _name = new("NAME") { Description = "The name of the index" };

    public IndexArguments(Command command)
    {
        command.Add(_prefix);
        command.Add(_name);
    }

    public (KvBytes Prefix, string Name) Read(ParseResult parsed, CommandContext context) =>
        (context.Keys.Read(parsed.GetRequiredValue(_prefix)), parsed.GetRequiredValue(_name));
}
