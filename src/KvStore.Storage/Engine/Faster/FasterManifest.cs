using System.Buffers.Binary;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine.Faster;

/// <summary>
/// Identifies the last complete checkpoint of a FASTER store. It holds the checkpoint's token, which also names the
/// state file, the size of the hash table, the approximate number of records in the log, and the checksum of the
/// metadata file.
/// </summary>
internal sealed record FasterManifest(Guid Log, long HashBuckets, long Records, uint MetadataChecksum)
{
    public const string FileName = "MANIFEST";
    /// <summary>
    /// The format version. It also identifies the hash function that chained the log's records
    /// (<see cref="FasterFunctions.Comparer"/>), because a different function would not find them.
    /// </summary>
    private const byte Format = 2;
    private const int TokenAt = 1, BucketsAt = TokenAt + 16, RecordsAt = BucketsAt + sizeof(long),
        ChecksumAt = RecordsAt + sizeof(long), ContentBytes = ChecksumAt + sizeof(uint);
    /// <summary>The length of format 1, which is recognized by its length because it has no version byte.</summary>
    private const int FirstFormatBytes = ContentBytes - 1;
    private const long CountMax = 1L << 36;

    public string StateFile => StateFileOf(Log);

    public static string StateFileOf(Guid log) => $"state-{log:N}";

    /// <summary>Reads the manifest. Returns null if the store has no checkpoint yet.</summary>
    /// <exception cref="StoreCorruptException">The file is corrupt or has an unsupported format.</exception>
    public static FasterManifest? Read(IFileSystem fileSystem, string directory)
    {
        if (ChecksummedFile.Read(fileSystem, directory, FileName) is not { } content) return null;
        var path = $"{directory}/{FileName}";
        if (content.Length == FirstFormatBytes)
            throw new StoreCorruptException(path,
                $"the file has format 1, but this release reads only format {Format}");
        if (content.Length != ContentBytes)
            throw new StoreCorruptException(path,
                $"the content is {content.Length} bytes long instead of {ContentBytes}");
        if (content[0] != Format)
            throw new StoreCorruptException(path,
                $"the file has format {content[0]}, but this release reads only format {Format}");
        var manifest = new FasterManifest(new Guid(content.AsSpan(TokenAt, BucketsAt - TokenAt), bigEndian: true),
            BinaryPrimitives.ReadInt64LittleEndian(content.AsSpan(BucketsAt)),
            BinaryPrimitives.ReadInt64LittleEndian(content.AsSpan(RecordsAt)),
            BinaryPrimitives.ReadUInt32LittleEndian(content.AsSpan(ChecksumAt)));
        // These two numbers determine the size of the hash table, so they are validated before it is allocated.
        return manifest is { HashBuckets: > 0 and <= CountMax, Records: >= 0 and <= CountMax }
            && long.IsPow2(manifest.HashBuckets) ? manifest
            : throw new StoreCorruptException(path,
                $"the file has invalid counts: {manifest.HashBuckets} hash buckets for {manifest.Records} records");
    }

    public void Write(IFileSystem fileSystem, string directory) =>
        ChecksummedFile.Write(fileSystem, directory, FileName, Encode());

    public byte[] Encode()
    {
        Span<byte> content = stackalloc byte[ContentBytes];
        content[0] = Format;
        Log.TryWriteBytes(content[TokenAt..], bigEndian: true, out _);
        BinaryPrimitives.WriteInt64LittleEndian(content[BucketsAt..], HashBuckets);
        BinaryPrimitives.WriteInt64LittleEndian(content[RecordsAt..], Records);
        BinaryPrimitives.WriteUInt32LittleEndian(content[ChecksumAt..], MetadataChecksum);
        return content.ToArray();
    }
}
