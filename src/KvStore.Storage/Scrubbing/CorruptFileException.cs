namespace KvStore.Storage.Scrubbing;

/// <summary>Verification found that a file is missing, unreadable or different from what was written.</summary>
public sealed class CorruptFileException(string path, string problem) : IOException($"{path}: {problem}")
{
    public string Path { get; } = path;
    public string Problem { get; } = problem;
}
