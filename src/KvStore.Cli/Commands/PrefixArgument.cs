using System.CommandLine;
using System.CommandLine.Parsing;

namespace KvStore.Cli.Commands;

/// <summary>An optional key prefix, given as the argument PREFIX or, as for del and watch, with --prefix.</summary>
internal sealed class PrefixArgument(string description)
{
    private readonly BytesArgument<string?> _argument = new("PREFIX")
    {
        Description = description, Arity = ArgumentArity.ZeroOrOne,
    };
    private readonly BytesOption<string?> _option = new("--prefix")
    {
        Description = "The same as PREFIX", HelpName = "P",
    };

    public void AddTo(Command command)
    {
        command.Add(_argument);
        command.Add(_option);
        command.Validators.Add(result =>
        {
            if (result.GetResult(_argument)?.Tokens.Count > 0 && result.GetResult(_option) is not null)
                result.AddError("specify the prefix once, either as PREFIX or with --prefix");
        });
    }

    public bool IsGiven(CommandResult result) =>
        result.GetResult(_argument)?.Tokens.Count > 0 || result.GetResult(_option) is not null;

    public string? Read(ParseResult parsed) => parsed.GetValue(_argument) ?? parsed.GetValue(_option);
}
