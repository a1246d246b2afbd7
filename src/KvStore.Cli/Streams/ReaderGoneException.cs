namespace KvStore.Cli.Streams;

/// <summary>Nobody reads any more what a command prints, as behind `| head -1`: it has nothing left to do.</summary>
internal sealed class ReaderGoneException() : IOException("the reader of the output closed the pipe");
