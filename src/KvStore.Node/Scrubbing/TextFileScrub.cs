using System.Text;
using KvStore.Node.Startup;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Node.Scrubbing;

/// <summary>Verifies a <see cref="ChecksummedText"/> file. It is replaced atomically, so it is never partial.</summary>
internal sealed class TextFileScrub(IFileSystem fileSystem, string path, Func<bool> isRequired) : IScrubTarget
{
    public long End => 1;

    private bool IsAbsent => !isRequired() && !fileSystem.FileExists(path);

    public ScrubStep Verify(long position)
    {
        if (IsAbsent) return ScrubStep.Last(0);
        byte[] content;
        try
        {
            content = UncachedReads.ReadAll(fileSystem, path);
        }
        catch (IOException) when (IsAbsent)
        {
            // The file was deleted with its replica in the meantime.
            return ScrubStep.Last(0);
        }

        try
        {
            ChecksummedText.Decode(Encoding.UTF8.GetString(content).Split('\n')[0], content);
        }
        catch (InvalidDataException mismatch)
        {
            throw new CorruptFileException(path, mismatch.Message);
        }

        return ScrubStep.Last(content.Length);
    }
}
