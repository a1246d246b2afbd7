using System.Diagnostics;

namespace KvStore.Jepsen.Processes;

/// <summary>Starts kvctl for the workloads that run it.</summary>
internal static class KvctlProgram
{
    /// <exception cref="InvalidOperationException">The environment does not name the program.</exception>
    public static string Path => Environment.GetEnvironmentVariable("KVSTORE_KVCTL")
        ?? throw new InvalidOperationException("KVSTORE_KVCTL does not name the kvctl program");

    /// <summary>
    /// Starts kvctl in a directory of the run and without its environment variables, so that it does not use the
    /// settings of the user's own clusters.
    /// </summary>
    public static Process StartIsolated(ProcessStartInfo start, string? directory)
    {
        start.WorkingDirectory = directory;
        foreach (var name in start.Environment.Keys.Where(key => key.StartsWith("KVCTL_", StringComparison.Ordinal))
            .ToList())
            start.Environment.Remove(name);

        return Process.Start(start) ?? throw new InvalidOperationException("kvctl could not be started");
    }

    /// <summary>Runs a command to its end, and returns its standard output. Cancellation kills the process.</summary>
    /// <exception cref="InvalidOperationException">The command failed.</exception>
    /// <exception cref="TimeoutException">The command did not exit within the time limit.</exception>
    public static async Task<string> RunAsync(string[] arguments, string directory, TimeSpan timeLimit,
        CancellationToken cancellationToken)
    {
        var command = $"kvctl {string.Join(' ', arguments)}";
        using var process = StartIsolated(
            new(Path, arguments) { RedirectStandardOutput = true, RedirectStandardError = true }, directory);
        var output = process.StandardOutput.ReadToEndAsync(CancellationToken.None);
        var error = process.StandardError.ReadToEndAsync(CancellationToken.None);

        try
        {
            await process.WaitForExitAsync(cancellationToken).WaitAsync(timeLimit, CancellationToken.None);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"{command} did not exit within {timeLimit.TotalSeconds} s", e);
        }
        finally
        {
            process.Kill();
        }

        return process.ExitCode == 0 ? await output
            : throw new InvalidOperationException($"{command}: exit code {process.ExitCode}: {(await error).Trim()}");
    }
}
