namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>What a checkpoint stores of one range's <see cref="PagedKeys"/>.</summary>
/// <param name="File">The number of the <see cref="PageFile"/>.</param>
internal sealed record SavedPages(Stay Stay, long File, Revision Settled, List<SavedPages.Part> Partitions)
{
    /// <summary>One <see cref="Partition"/>.</summary>
    public sealed record Part(byte[] Low, long Keys, long Bytes, RunLocation[] Runs);
}
