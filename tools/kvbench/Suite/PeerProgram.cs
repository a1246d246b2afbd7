namespace KvStore.Bench.Suite;

/// <summary>The server program of another database.</summary>
/// <param name="Option">The option that names the program, without its dashes.</param>
/// <param name="Given">The program that this option names, or null to search the <c>PATH</c>.</param>
/// <param name="Source">Where to get the program.</param>
internal sealed record PeerProgram(string Name, string Option, string? Given, string Default, string Source)
{
    public string File => Given ?? Default;

    /// <summary>Returns a text such as "etcd 3.6.0", or null if the peer is not wanted or not installed.</summary>
    /// <exception cref="UsageException">The program that the option names does not run.</exception>
    public string? WantedVersion(SuiteOptions options)
    {
        if (!options.WithEtcd) return null;
        var (code, output, errors) = new Command("sh", "-c", "\"$0\" --version", File).TryRun();
        var number = Array.Find(output.Split(' ', '=', '\n'), word => word is [>= '0' and <= '9', ..]);
        if (code == 0 && number is not null) return $"{Name} {number}";
        if (Given is not null) throw new UsageException($"--{Option}: '{Given}' reports no version: {errors}");
        Console.Error.WriteLine($"{Name} is not on the PATH and is skipped. Install {Source}, or use --{Option}.");
        return null;
    }
}
