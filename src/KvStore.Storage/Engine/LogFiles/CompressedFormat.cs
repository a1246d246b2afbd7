namespace KvStore.Storage.Engine.LogFiles;

/// <summary>The format version of a compressed log file (docs/internals/formats/engine.md).</summary>
public enum CompressedFormat
{
    /// <summary>Each block is one frame. Release 0.5.0 reads only this format.</summary>
    WholeBlocks = 1,

    /// <summary>Each block is cut into frames at record boundaries, and the file has a dictionary.</summary>
    SmallFrames = 2,
}
