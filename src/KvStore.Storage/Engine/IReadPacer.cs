namespace KvStore.Storage.Engine;

/// <summary>Lets other work run between the steps of a long read.</summary>
public interface IReadPacer
{
    /// <summary>Completes when the read may process this many further bytes.</summary>
    ValueTask AdvanceAsync(long bytes);
}
