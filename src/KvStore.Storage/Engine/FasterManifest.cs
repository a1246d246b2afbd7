using System.Buffers.Binary;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine;

/// <summary>
/// Which checkpoint of a FASTER store is the last complete one: its token, which names the state file too, the size of
/// the hash table, about how many records the log holds, and the checksum of the checkpoint's metadata file.
/// </summary>
internal sealed record FasterManifest(Guid Log, long HashBuckets, long Records, uint MetadataChecksum)
{
    public const string FileName = "MANIFEST";
    /// <summary>
    /// Says, too, which hash chained the log's records (<see cref="FasterFunctions.Comparer"/>): they are not found by
    /// another.
    /// </summary>
    private const byte Format = 2;
    private const int TokenAt = 1, BucketsAt = TokenAt + 16, RecordsAt = BucketsAt + sizeof(long),
        ChecksumAt = RecordsAt + sizeof(long), ContentBytes = ChecksumAt + sizeof(uint);
    /// <summary>Of the first format, which did not begin with its number.</summary>
    private const int FirstFormatBytes = ContentBytes - 1;
    private const long CountMax = 1L << 36;

    public string StateFile => StateFileOf(Log);

    public static string StateFileOf(Guid log) => $"state-{log:N}";

    /// <summary>Null for a store that was never checkpointed.</summary>
    /// <exception cref="StoreDamagedException">It is not what was written, or was written by another
    /// version.</exception>
    public static FasterManifest? Read(IFileSystem fileSystem, string directory)
    {
        if (SealedFile.Read(fileSystem, directory, FileName) is not { } content) return null;
        var path = $"{directory}/{FileName}";
        if (content.Length == FirstFormatBytes)
            throw new StoreDamagedException(path,
                $"the file has format 1, but this release reads only format {Format}");
        if (content.Length != ContentBytes)
            throw new StoreDamagedException(path,
                $"the content is {content.Length} bytes long instead of {ContentBytes}");
        if (content[0] != Format)
            throw new StoreDamagedException(path,
                $"the file has format {content[0]}, but this release reads only format {Format}");
        var manifest = new FasterManifest(new Guid(content.AsSpan(TokenAt, BucketsAt - TokenAt), bigEndian: true),
            BinaryPrimitives.ReadInt64LittleEndian(content.AsSpan(BucketsAt)),
            BinaryPrimitives.ReadInt64LittleEndian(content.AsSpan(RecordsAt)),
            BinaryPrimitives.ReadUInt32LittleEndian(content.AsSpan(ChecksumAt)));
        // The hash table is allocated by these two numbers.
        return manifest is { HashBuckets: > 0 and <= CountMax, Records: >= 0 and <= CountMax }
            && long.IsPow2(manifest.HashBuckets) ? manifest
            : throw new StoreDamagedException(path,
                $"the file has invalid counts: {manifest.HashBuckets} hash buckets for {manifest.Records} records");
    }

    public void Write(IFileSystem fileSystem, string directory) =>
        SealedFile.Write(fileSystem, directory, FileName, Encode());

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
