namespace KvStore.Shared.Updates.Json;

/// <summary>Measures the work of updates independently of a clock. No result depends on it.</summary>
internal sealed class JsonWork
{
    /// <summary>The bytes that were validated or skipped, counting each pass over them.</summary>
    public long ScannedBytes { get; set; }
}
