namespace KvStore.Cli.Streams;

/// <summary>An output stream that knows whether a terminal displays it.</summary>
internal interface IOutputDevice
{
    bool IsTerminal { get; }
}
