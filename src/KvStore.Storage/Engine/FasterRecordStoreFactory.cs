using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine;

/// <summary>Record stores on FASTER, in real directories.</summary>
public sealed class FasterRecordStoreFactory : IRecordStoreFactory
{
    private readonly IFileSystem _fileSystem;
    private FasterOptions _options;
    private readonly PageWrites _pages;

    public FasterRecordStoreFactory(IFileSystem fileSystem, FasterOptions options)
        : this(fileSystem, options, new PageWrites()) =>
            ForFewRecords = new FasterRecordStoreFactory(fileSystem, options with { MemoryBytes = 0 }, _pages);

    private FasterRecordStoreFactory(IFileSystem fileSystem, FasterOptions options, PageWrites pages)
    {
        (_fileSystem, _options, _pages) = (fileSystem, options, pages);
        ForFewRecords = this;
    }

    public IRecordStore Open(string directory) => FasterRecordStore.Open(_fileSystem, directory, _options, _pages);

    public IRecordStoreFactory ForFewRecords { get; }

    public Action? WhenLogIsQuiet => _pages.WriteHeld;

    /// <summary>
    /// What all stores may keep in memory, one for few records included; null: each keeps what the options say.
    /// </summary>
    public long? MemoryBytes { get; init; }

    /// <summary>
    /// The collector comes for what was replaced only when much else is made, and then keeps its memory. The pause
    /// falls on a node that the others have done without.
    /// </summary>
    public void Replaced()
    {
        if (ForFewRecords == this) return;
        DiskThreads.Queue(static () =>
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true));
    }

    public void ShareAmong(int stores)
    {
        if (MemoryBytes is not { } bytes) return;
        var forFewRecords = FasterLogMemory.PagesMin * (long)_options.PageBytes;
        _options = _options with { MemoryBytes = (bytes - forFewRecords) / stores };
    }
}
