namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Where a <see cref="Run"/> is stored in its file. Its summary follows its pages.</summary>
/// <param name="First">The position of its first page, counted in pages.</param>
internal readonly record struct RunLocation(int First, int Pages, int Entries, int SummaryBytes, uint SummaryChecksum)
{
    /// <summary>The pages of the file that the run takes, including its summary.</summary>
    public int ExtentPages(int pageBytes) => Pages + (SummaryBytes + pageBytes - 1) / pageBytes;
}
