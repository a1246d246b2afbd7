using System.Globalization;
using KvStore.Shared.Text;

namespace KvStore.Cli.Output;

/// <summary>
/// Prints the messages and the progress of an import on standard error. A terminal gets a line that is redrawn in
/// place. A file or pipe gets a line every five seconds.
/// </summary>
/// <param name="input">The input before decompression. If it is a file, its position gives the percentage.</param>
internal sealed class ImportReporter(CliConsole console, Stream input, TimeProvider time) : IDisposable
{
    private readonly ProgressLine _line = new(console.Error);
    private readonly TimeSpan _interval = TimeSpan.FromSeconds(console.IsErrorTerminal ? 0.2 : 5);
    private readonly long _started = time.GetTimestamp();
    private TimeSpan _reported;

    /// <summary>Prints a message. Control characters are escaped, because it may quote the input.</summary>
    public void WriteLine(string message)
    {
        _line.Clear();
        console.Error.WriteLine($"kvctl: {ControlCharacters.Escape(message)}");
    }

    public void Report(long records)
    {
        var elapsed = time.GetElapsedTime(_started);
        if (elapsed - _reported < _interval) return;
        (_reported, console.ReportsProgress) = (elapsed, true);
        var share = input is { CanSeek: true, Length: > 0 } ? $" ({100 * input.Position / input.Length} %)" : "";
        var text = string.Create(CultureInfo.InvariantCulture,
            $"read {records:N0} records{share}, {records / elapsed.TotalSeconds:N0} per second");
        if (console.IsErrorTerminal) _line.Draw(text);
        else WriteLine(text);
    }

    /// <summary>Erases the progress, so that other output starts on an empty line.</summary>
    public void Clear() => _line.Clear();

    public void Dispose() => Clear();
}
