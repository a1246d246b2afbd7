using System.ComponentModel;
using System.Diagnostics;
using KvStore.Server.Platform;
using KvStore.Storage.Encryption;

namespace KvStore.Server.Encryption;

/// <summary>Runs a shell command that prints a master key. Errors omit the command, which may hold a secret.</summary>
internal static class KeyCommand
{
    private const int OutputCharactersMax = 4096;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);

    /// <param name="setting">The name of the setting, for error messages.</param>
    /// <exception cref="EncryptionKeyException">The command failed, took too long or printed no key.</exception>
    public static async Task<MasterKey> RunAsync(string command, string setting, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.ExpireAfter(Timeout);
        using var process = Start(command, setting);
        try
        {
            process.StandardInput.Close();
            var outputs = await Task.WhenAll(ReadAsync(process.StandardOutput, limit.Token),
                ReadAsync(process.StandardError, limit.Token)).WaitAsync(limit.Token).ConfigureAwait(false);
            await process.WaitForExitAsync(limit.Token).ConfigureAwait(false);
            return process.ExitCode == 0 ? MasterKey.Read(new StringReader(outputs[0]), $"the output of {setting}")
                : throw new EncryptionKeyException(
                    $"{setting} exited with code {process.ExitCode}: {outputs[1].ReplaceLineEndings(" ").Trim()}");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EncryptionKeyException($"{setting} did not finish within {Timeout.TotalSeconds} s");
        }
        finally
        {
            process.Kill(entireProcessTree: true);
        }
    }

    private static Process Start(string command, string setting)
    {
        var start = SystemShell.Running(command);
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception failure)
        {
            throw new EncryptionKeyException($"{setting} cannot be started: {failure.Message}");
        }
    }

    /// <summary>Returns the start of the output, and discards the rest so that the command does not block.</summary>
    private static async Task<string> ReadAsync(StreamReader output, CancellationToken cancellationToken)
    {
        var start = new char[OutputCharactersMax];
        var length = await output.ReadBlockAsync(start, cancellationToken).ConfigureAwait(false);
        await output.BaseStream.CopyToAsync(Stream.Null, cancellationToken).ConfigureAwait(false);
        return new string(start, 0, length);
    }
}
