using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>What a <see cref="LogCompressor"/> needs to know about a record log. Thread-safe.</summary>
internal interface ICompressibleLog
{
    /// <inheritdoc cref="IRecordStore.LogStart"/>
    long LogStart { get; }

    /// <inheritdoc cref="IRecordStore.LogEnd"/>
    long LogEnd { get; }

    /// <summary>The log before this address is durable, and not even a recovery writes it again.</summary>
    long FinishedEnd { get; }

    /// <summary>Checks the records of a page that was read from the disk.</summary>
    /// <param name="recordStarts">Receives the address of each record, in ascending order.</param>
    /// <exception cref="CorruptFileException">A record is corrupt.</exception>
    void VerifyPage(long address, ReadOnlySpan<byte> page, List<long> recordStarts);
}
