using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using System.Text.Json;
using KvStore.Cli.Local;
using KvStore.Shared.Checks;

namespace KvStore.Cli.Checks;

/// <summary>
/// Runs a check in the fault runner, which is a separate program. Each process cleans up if the other is killed: the
/// runner when its standard input is closed, and kvctl by starting the runner again.
/// </summary>
internal sealed class RunnerProcess(string program, TextWriter progress)
{
    /// <summary>Returns only when the runner has exited, also after a cancellation.</summary>
    public async Task<CheckResponse> CheckAsync(CheckRequest request, CancellationToken cancellationToken)
    {
        var (response, exitCode) = await RunAsync(request, cancellationToken);
        if (response is not null) return response;
        var (cleanUp, _) = await RunAsync(request with { OnlyCleansUp = true }, CancellationToken.None);
        var leftOver = cleanUp is null
            ? $"Remove {request.Name} from the temporary directory and from the checked cluster, if it exists."
            : cleanUp.Failure?.Message;
        return new CheckResponse(null, new CheckFailure(CheckFailureKind.Other,
            $"the fault runner exited with code {exitCode} before the verdict. {leftOver}".TrimEnd()));
    }

    /// <returns>No response if the runner has crashed or was killed.</returns>
    private async Task<(CheckResponse? Response, int ExitCode)> RunAsync(CheckRequest request,
        CancellationToken cancellationToken)
    {
        using var runner = Start(request.Server);
        var input = runner.StandardInput.BaseStream;
        try
        {
            // The request may contain a password, which other users could see in an argument.
            input.Write([.. JsonSerializer.SerializeToUtf8Bytes(request, CheckJson.Default.CheckRequest), (byte)'\n']);
            input.Flush();
        }
        catch (IOException e)
        {
            progress.WriteLine($"kvctl: the fault runner did not accept the request: {e.Message}");
        }
        await using var interruption = cancellationToken.Register(input.Dispose);
        var output = runner.StandardOutput.ReadToEndAsync(CancellationToken.None);
        while (await runner.StandardError.ReadLineAsync(CancellationToken.None) is { } line) progress.WriteLine(line);
        await runner.WaitForExitAsync(CancellationToken.None);
        return (runner.ExitCode == 0 ? JsonSerializer.Deserialize(await output, CheckJson.Default.CheckResponse) : null,
            runner.ExitCode);
    }

    private Process Start(string? server)
    {
        var command = ServerBinary.CommandOf(program);
        // On Windows, a console of its own keeps the runner alive when the user closes kvctl's window.
        var start = new ProcessStartInfo(command[0], [.. command[1..], CheckRequest.Argument])
        {
            RedirectStandardInput = true, RedirectStandardOutput = true, RedirectStandardError = true,
            StandardOutputEncoding = Encoding.UTF8, StandardErrorEncoding = Encoding.UTF8, CreateNoWindow = true,
        };
        // The runtime would leave its diagnostic sockets in the temporary directory for each node that is killed.
        start.Environment["DOTNET_EnableDiagnostics"] = "0";
        // The runner starts a server that is not native with the first dotnet on its PATH.
        if (server is not null && ServerBinary.CommandOf(server) is [var host, _] && Path.IsPathRooted(host))
            start.Environment["PATH"] =
                $"{Path.GetDirectoryName(host)}{Path.PathSeparator}{Environment.GetEnvironmentVariable("PATH")}";
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception e)
        {
            throw new CommandException(ExitCode.Error, $"{program} could not be started: {e.Message}");
        }
    }
}
