using System.Diagnostics;

namespace KvStore.Jepsen.Disks;

/// <summary>Runs external command-line tools.</summary>
internal static class Shell
{
    private static readonly string[] Folders = [.. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':'),
        "/usr/sbin", "/sbin"];

    public static bool Has(string tool) => PathOf(tool) is not null;

    /// <returns>The tool's standard output.</returns>
    /// <exception cref="InvalidOperationException">The tool failed. The message includes its standard
    /// error.</exception>
    public static async Task<string> RunAsync(string tool, params string[] arguments)
    {
        var (code, output, error) = await TryAsync(tool, arguments);
        return code == 0
            ? output : throw new InvalidOperationException(
                $"{tool} {string.Join(' ', arguments)}: exit code {code}: {error.Trim()}");
    }

    public static async Task<(int Code, string Output, string Error)> TryAsync(string tool, params string[] arguments)
    {
        var start =
            new ProcessStartInfo(PathOf(tool) ?? throw new InvalidOperationException(
                $"{tool} is not installed"), arguments)
        {
            UseShellExecute = false, RedirectStandardOutput = true, RedirectStandardError = true,
        };
        using var process = Process.Start(start) ?? throw new InvalidOperationException($"{tool} could not be started");
        var output = process.StandardOutput.ReadToEndAsync();
        var error = process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();
        return (process.ExitCode, await output, await error);
    }

    private static string? PathOf(string tool) =>
        Folders.Select(f => Path.Combine(f, tool)).FirstOrDefault(File.Exists);
}
