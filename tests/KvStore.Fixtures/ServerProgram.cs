using System.Collections.Concurrent;
using System.Diagnostics;

namespace KvStore.Fixtures;

/// <summary>Runs the server as users do, in a separate process with arguments and environment variables.</summary>
internal sealed class ServerProgram : IAsyncDisposable
{
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _output = new();
    private readonly ConcurrentQueue<string> _errors = new();

    public ServerProgram(IEnumerable<string> arguments, IReadOnlyDictionary<string, string>? environment = null,
        string? directory = null, IEnumerable<string>? wrapper = null)
    {
        string[] command = [.. wrapper ?? [], "dotnet", Path.Combine(AppContext.BaseDirectory, "KvStore.Server.dll"),
            .. arguments];
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
            WorkingDirectory = directory ?? Path.GetTempPath(),
        };
        foreach (var (name, value) in environment ?? new Dictionary<string, string>()) start.Environment[name] = value;
        _process = Process.Start(start)!;
        _process.OutputDataReceived += (_, line) => Keep(_output, line.Data);
        _process.ErrorDataReceived += (_, line) => Keep(_errors, line.Data);
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public Process Process => _process;

    public IReadOnlyCollection<string> Output => _output;

    public IReadOnlyCollection<string> Errors => _errors;

    /// <summary>Waits for the process to exit by itself.</summary>
    public static async Task<(int ExitCode, IReadOnlyCollection<string> Output,
        IReadOnlyCollection<string> Errors)> RunAsync(params string[] arguments)
    {
        await using var program = new ServerProgram(arguments);
        return (await program.EndAsync(), program.Output, program.Errors);
    }

    public async Task<int> EndAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(Patiently.Limit);
        return _process.ExitCode;
    }

    /// <summary>
    /// Waits until a log line contains the words. If the process exits first, throws an exception with its output.
    /// </summary>
    public Task SaysAsync(string words) =>
        Patiently.UntilAsync(() => _output.Any(line => line.Contains(words, StringComparison.Ordinal))
        || (_process.HasExited
            ? throw new InvalidOperationException(
                $"ended with {_process.ExitCode} without saying '{words}': "
                + $"{string.Join('\n', [.. _output, .. _errors])}") : false), words);

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited) _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private static void Keep(ConcurrentQueue<string> lines, string? line)
    {
        if (line is not null) lines.Enqueue(line);
    }
}
