using System.CommandLine;
using KvStore.Backup;

namespace KvStore.Cli.Commands;

/// <summary>The options that <c>backup create</c> and <c>backup run</c> share for their full backups.</summary>
internal sealed class BackupOptions
{
    private readonly Option<string?> _keyspaces = new("--keyspaces")
    {
        Description = "Back up only these keyspaces, separated by commas; default: all", HelpName = "NAMES",
    };

    private readonly Option<int> _rate = new("--rate")
    {
        Description = "Read at most N MiB per second for a full backup; default: 0, no limit", HelpName = "N",
    };

    private readonly Option<int?> _parallel = new("--parallel")
    {
        Description = "Read N ranges at the same time; default: 2 to 4, depending on the processors", HelpName = "N",
    };

    public void AddTo(Command command)
    {
        foreach (var option in (Option[])[_keyspaces, _rate, _parallel]) command.Add(option);
    }

    /// <exception cref="CommandException">A number is out of range.</exception>
    public KvBackupOptions Read(ParseResult parsed, IProgress<KvBackupProgress> progress)
    {
        var (rate, parallel) = (parsed.GetValue(_rate), parsed.GetValue(_parallel));
        if (rate < 0) throw new CommandException(ExitCode.Usage, "--rate must not be negative");
        if (parallel is < 1 or > KvBackupOptions.ParallelismMax)
            throw new CommandException(ExitCode.Usage,
                $"--parallel must be between 1 and {KvBackupOptions.ParallelismMax}");
        var options = new KvBackupOptions
        {
            Keyspaces = parsed.GetValue(_keyspaces)?.Split(',', StringSplitOptions.TrimEntries),
            BytesPerSecondMax = (long)rate << 20, Progress = progress,
        };
        return parallel is { } count ? options with { Parallelism = count } : options;
    }
}
