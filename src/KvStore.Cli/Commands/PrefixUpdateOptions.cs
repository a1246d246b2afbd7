using System.CommandLine;
using System.CommandLine.Parsing;
using KvStore.Cli.PrefixUpdates;
using KvStore.Client;

namespace KvStore.Cli.Commands;

/// <summary>The options with which a subcommand of <c>kvctl update</c> changes every record of a prefix.</summary>
internal sealed class PrefixUpdateOptions
{
    private const int BatchSizeMax = 1000;

    private readonly Option<bool> _prefix = new("--prefix")
    {
        Description = "Update every record whose key starts with KEY, and print the counts. Exits with code 4 if some "
            + "records could not be changed",
        Arity = ArgumentArity.Zero,
    };
    private readonly BytesOption<string?> _progressKey = new("--progress-key")
    {
        Description = "With --prefix, a new key that stores the progress. Repeating the command with the same key "
            + "resumes it, and updates no record twice",
        HelpName = "KEY",
    };
    private readonly Option<bool> _dryRun = new("--dry-run")
    {
        Description = "With --prefix, show the first results and all failures, without writing. Indexes are not "
            + "checked",
    };
    private readonly Option<int?> _rate = new("--rate")
    {
        Description = "With --prefix, the most records per second. Default: 0, which means no limit",
        HelpName = "N",
    };
    private readonly Option<int?> _batchSize = new("--batch-size")
    {
        Description = $"With --prefix, the most records per transaction. Default and maximum: {BatchSizeMax}",
        HelpName = "N",
    };

    private Option[] Dependents => [_progressKey, _dryRun, _rate, _batchSize];

    /// <param name="singleKeyOptions">The command's options that cannot be combined with a prefix.</param>
    public void AddTo(Command command, Option[] singleKeyOptions)
    {
        foreach (var option in Dependents.Prepend(_prefix)) command.Add(option);
        command.Validators.Add(result =>
        {
            if (FindMistake(result, singleKeyOptions) is { } mistake) result.AddError(mistake);
        });
    }

    /// <summary>Returns null if the command updates a single key.</summary>
    public PrefixUpdateSettings? Read(ParseResult parsed, KvBytes prefix, KeyEncoding keys)
    {
        if (!parsed.GetValue(_prefix)) return null;
        // The check follows the decoding, because base64 ignores white space.
        if (prefix.Length == 0) throw new CommandException(ExitCode.Usage, EmptyArgumentCheck.MessageFor("KEY"));

        return new PrefixUpdateSettings
        {
            Prefix = prefix,
            ProgressKey = parsed.GetValue(_progressKey) is { } text ? keys.Read(text) : default(KvBytes?),
            IsDryRun = parsed.GetValue(_dryRun),
            RecordsPerSecond = parsed.GetValue(_rate) ?? 0,
            BatchSize = parsed.GetValue(_batchSize) ?? BatchSizeMax,
        };
    }

    private string? FindMistake(CommandResult result, Option[] singleKeyOptions)
    {
        if (!IsGiven(_prefix))
            return Array.Find(Dependents, IsGiven) is { } dependent ? $"{dependent.Name} requires --prefix" : null;
        if (Array.Find(singleKeyOptions, IsGiven) is { } excluded)
            return $"{excluded.Name} cannot be combined with --prefix, which keeps each record's lease and TTL";
        if (!IsGiven(_progressKey) && !result.GetValue(_dryRun))
            return "--prefix requires --dry-run or --progress-key. Choose a new key next to the prefix, such as "
                + "users.migration-1 for users/";
        if (result.GetValue(_rate) < 0) return "--rate must not be negative";

        return result.GetValue(_batchSize) is < 1 or > BatchSizeMax
            ? $"--batch-size must be between 1 and {BatchSizeMax}" : null;

        bool IsGiven(Option option) => result.GetResult(option) is { Implicit: false };
    }
}
