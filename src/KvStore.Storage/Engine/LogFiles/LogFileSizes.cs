namespace KvStore.Storage.Engine.LogFiles;

/// <summary>The units of a record log, in bytes. Each of the first two is a multiple of the next.</summary>
/// <param name="FileBytes">The size of a complete file before compression.</param>
/// <param name="PageBytes">The amount that one step of a compression processes.</param>
/// <param name="BlockBytes">The amount that one entry of a compressed file's block table covers.</param>
/// <param name="FrameBytes">The most that several records may take if they are compressed as one frame.</param>
internal readonly record struct LogFileSizes(int FileBytes, int PageBytes, int BlockBytes, int FrameBytes)
{
    public int BlocksPerFile => FileBytes / BlockBytes;

    /// <summary>Two adjacent frames always exceed <see cref="FrameBytes"/>, or they would be one.</summary>
    public int FramesPerBlockMax => 2 * BlockBytes / FrameBytes + 1;

    public int DictionaryBytesMax => BlockBytes;

    /// <summary>Returns the number of the file that contains a log address.</summary>
    public int FileOf(long address) => (int)(address / FileBytes);

    /// <summary>Returns the log address at which a file begins.</summary>
    public long StartOf(int file) => (long)file * FileBytes;
}
