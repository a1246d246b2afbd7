using KvStore.Client;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Soak;
using KvStore.Jepsen.Suite;

namespace KvStore.Jepsen;

/// <summary>Runs one command of the fault runner.</summary>
internal static class Commands
{
    private const string Usage = $"usage: {RunCommand.Usage}\n       {CheckCommand.Usage}\n"
        + $"       {SoakCommand.Usage}\n       {SuiteCommand.Usage}";

    /// <returns>
    /// The exit code: 0 if no problem was found, 1 if a check failed or the run could not finish, 2 for a usage error.
    /// </returns>
    public static async Task<int> RunAsync(string[] arguments, TextWriter output, TextWriter errors,
        CancellationToken cancellationToken)
    {
        if (arguments.Contains("--help"))
        {
            output.WriteLine(Usage);
            output.WriteLine(HelpText.Details);
            return 0;
        }
        try
        {
            return arguments switch
            {
                ["run", .. var rest] => await RunCommand.RunAsync(rest, output, cancellationToken),
                ["check", .. var rest] => CheckCommand.Run(rest, output, cancellationToken),
                ["soak", .. var rest] => await SoakCommand.RunAsync(rest, output, cancellationToken),
                ["suite", .. var rest] => await SuiteCommand.RunAsync(rest, output, cancellationToken),
                _ => throw new UsageException(Usage),
            };
        }
        catch (UsageException e)
        {
            errors.WriteLine(e.Message);
            return 2;
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            output.WriteLine("Unknown (stopped before the end)");
            return 1;
        }
        catch (Exception e) when (e is TimeoutException or InvalidOperationException or IOException or KvException)
        {
            errors.WriteLine(e.Message);
            return 1;
        }
    }
}
