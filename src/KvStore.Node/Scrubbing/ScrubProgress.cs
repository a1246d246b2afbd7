using System.Globalization;
using KvStore.Node.Startup;
using KvStore.Storage.FileSystem;

namespace KvStore.Node.Scrubbing;

/// <summary>The content of the file SCRUB, by which a restarted node resumes its pass and keeps its schedule.</summary>
/// <param name="Started">The Unix time in seconds at which the last pass started. Zero if there was none.</param>
/// <param name="Completed">The Unix time at which a pass was last completed, or the file was created.</param>
/// <param name="Item">The item that is being verified. Null between passes.</param>
/// <param name="Position">The position in that item.</param>
internal sealed record ScrubProgress(long Started, long Completed, string? Item, long Position)
{
    /// <summary>Sorts before the name of every item.</summary>
    public const string FirstItem = "-";
    private const string FileName = "SCRUB", FirstLine = "kvstore-scrub 1";

    /// <summary>
    /// Reads the file. Returns null if it is missing or unusable, which only makes the next pass start early.
    /// </summary>
    public static ScrubProgress? Read(IFileSystem fileSystem, string directory)
    {
        try
        {
            if (DurableFile.Read(fileSystem, $"{directory}/{FileName}") is not { } content) return null;
            return ChecksummedText.Decode(FirstLine, content) switch
            {
                [[var started, var completed]] => new(Number(started), Number(completed), null, 0),
                [[var started, var completed], [var item, var position]] =>
                    new(Number(started), Number(completed), item, Number(position)),
                _ => null,
            };
        }
        catch (Exception e) when (e is IOException or InvalidDataException or FormatException or OverflowException)
        {
            return null;
        }
    }

    public void Write(IFileSystem fileSystem, string directory) =>
        DurableFile.Write(fileSystem, directory, FileName, ChecksummedText.Encode(FirstLine,
            [$"{Started} {Completed}", .. Item is null ? [] : (string[])[$"{Item} {Position}"]]));

    private static long Number(string text) => long.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);
}
