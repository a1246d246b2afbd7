using System.Diagnostics;

namespace KvStore.Chart;

internal static class Shell
{
    /// <summary>Runs commands that must succeed, and returns their standard output.</summary>
    public static async Task<string> RunAsync(string script)
    {
        var (code, output, error) = await TryAsync(script);
        Check.That(code == 0, $"exit code {code}: {script}\n{output}{error}");
        return output.TrimEnd();
    }

    /// <summary>Runs commands that must fail with the given text.</summary>
    public static async Task RefusedAsync(string script, string text)
    {
        var (code, _, error) = await TryAsync(script);
        Check.That(code != 0 && error.Contains(text, StringComparison.Ordinal),
            $"expected a failure with '{text}', got exit code {code}: {script}\n{error}");
    }

    public static string Quote(string word) => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    public static Process Start(string script) => Process.Start("bash", ["-ec", script]);

    private static async Task<(int Code, string Output, string Error)> TryAsync(string script)
    {
        using var process = Process.Start(new ProcessStartInfo("bash", ["-o", "pipefail", "-ec", script])
        {
            RedirectStandardOutput = true, RedirectStandardError = true,
        })!;
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync();
        return (process.ExitCode, await output, await error);
    }
}
