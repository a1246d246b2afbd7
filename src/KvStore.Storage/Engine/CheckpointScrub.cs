using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine;

/// <summary>Verifies a store's small files, such as those of its checkpoint, in a single scrub call.</summary>
/// <param name="verify">Returns the number of bytes that it read.</param>
/// <param name="version">Changes whenever the files are replaced, and is null while that is in progress.</param>
/// <param name="isClosed">Whether the store was closed, after which its files may be deleted.</param>
internal sealed class CheckpointScrub(Func<long> verify, Func<object?> version, Func<bool> isClosed) : IScrubTarget
{
    public long End => 1;

    public ScrubStep Verify(long position)
    {
        var before = version();
        try
        {
            return ScrubStep.Last(verify());
        }
        catch (IOException) when (isClosed())
        {
            return ScrubStep.Last(0);
        }
        catch (IOException) when (before is null || !before.Equals(version()))
        {
            return new ScrubStep(position, 0);
        }
    }
}
