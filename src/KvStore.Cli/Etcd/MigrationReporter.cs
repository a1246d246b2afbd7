namespace KvStore.Cli.Etcd;

/// <summary>
/// Prints the progress of a migration on standard error. A terminal gets one line that is redrawn in place. A file or
/// pipe gets a line every five seconds while the progress changes.
/// </summary>
internal sealed class MigrationReporter(CliConsole console) : IDisposable
{
    private readonly TimeSpan _interval = TimeSpan.FromSeconds(console.IsErrorTerminal ? 0.2 : 5);
    private long? _shownAt;
    private string _shown = "";

    /// <summary>The length of the line on the screen that is redrawn, or 0 if there is none.</summary>
    private int _lineLength;

    public void WriteLine(string message)
    {
        Clear();
        console.Error.WriteLine($"kvctl: {message}");
        (_shownAt, _shown) = (null, "");
    }

    public void Progress(string message)
    {
        if (message == _shown || (_shownAt is { } last && Ambient.Time.GetElapsedTime(last) < _interval)) return;
        (_shownAt, _shown) = (Ambient.Time.GetTimestamp(), message);
        if (!console.IsErrorTerminal)
        {
            console.Error.WriteLine($"kvctl: {message}");
            return;
        }
        console.Error.Write($"\r{message.PadRight(_lineLength)}");
        _lineLength = Math.Max(_lineLength, message.Length);
    }

    public void Dispose() => Clear();

    private void Clear()
    {
        if (_lineLength > 0) console.Error.Write($"\r{new string(' ', _lineLength)}\r");
        _lineLength = 0;
    }
}
