namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>The description of one range's <see cref="PagedKeys"/> that a checkpoint stores.</summary>
/// <param name="File">The number of the <see cref="PageFile"/>.</param>
internal sealed record SavedPages(RangeIncarnation Incarnation, long File, Revision Settled,
    List<SavedPages.Part> Partitions)
{
    /// <summary>One <see cref="Partition"/>.</summary>
    public sealed record Part(byte[] Low, long Keys, long Bytes, RunLocation[] Runs);
}
