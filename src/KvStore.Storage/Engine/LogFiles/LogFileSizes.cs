namespace KvStore.Storage.Engine.LogFiles;

/// <summary>The units of a record log, in bytes. Each is a multiple of the next.</summary>
/// <param name="FileBytes">The size of a complete file before compression.</param>
/// <param name="PageBytes">The amount that one step of a compression processes.</param>
/// <param name="FrameBytes">The amount that is compressed as a unit, so a read decompresses at least this much.</param>
internal readonly record struct LogFileSizes(int FileBytes, int PageBytes, int FrameBytes)
{
    public int FramesPerFile => FileBytes / FrameBytes;

    /// <summary>Returns the number of the file that contains a log address.</summary>
    public int FileOf(long address) => (int)(address / FileBytes);

    /// <summary>Returns the log address at which a file begins.</summary>
    public long StartOf(int file) => (long)file * FileBytes;
}
