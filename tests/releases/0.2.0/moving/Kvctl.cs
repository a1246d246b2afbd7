using System.Diagnostics;

/// <summary>Runs one release of kvctl.</summary>
internal sealed class Kvctl(params string[] program)
{
    public Process Start(string command) => Process.Start(
        new ProcessStartInfo(program[0], [.. program[1..], .. command.Split(' '), "--timeout", "60s"])
        {
            RedirectStandardOutput = true, RedirectStandardError = true,
        })!;

    public async Task<(int Code, string Output, string Error)> TryAsync(string command)
    {
        using var process = Start(command);
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return (process.ExitCode, (await output).Trim(), await error);
    }

    /// <summary>Returns the output. A hand-off can abort on a slow machine, and is then repeated.</summary>
    public async Task<string> RunAsync(string command)
    {
        for (var attempt = 1; ; attempt++)
        {
            var (code, output, error) = await TryAsync(command);
            if (code == 0) return output;
            if (attempt == 10 || !(error.Contains("was aborted") || error.Contains("wait until that ends")))
                throw new InvalidOperationException($"kvctl {command} exited with {code}: {error}");
            await Task.Delay(500);
        }
    }
}
