namespace KvStore.Cli.Streams;

/// <summary>The reader has closed the command's output, as with `| head -1`, so the command can stop.</summary>
internal sealed class OutputClosedException() : IOException("the reader of the output closed the pipe");
