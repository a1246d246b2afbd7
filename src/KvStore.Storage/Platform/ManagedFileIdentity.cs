using Microsoft.Win32.SafeHandles;

namespace KvStore.Storage.Platform;

/// <summary>
/// Identifies a file by its creation time, because .NET reports no file ids. A copy that preserves this time is taken
/// for the original.
/// </summary>
internal sealed class ManagedFileIdentity(string path, SafeFileHandle handle) : FileIdentity
{
    /// <summary>The time that .NET reports for a missing file.</summary>
    private static readonly DateTime Missing = DateTime.FromFileTimeUtc(0);

    protected override UInt128? MarkOfHandle() => MarkOf(() => File.GetCreationTimeUtc(handle));

    protected override UInt128? MarkOfPath() => MarkOf(() => File.GetCreationTimeUtc(path));

    private static UInt128? MarkOf(Func<DateTime> readCreationTime)
    {
        try
        {
            var created = readCreationTime();
            return created == Missing ? null : (UInt128)created.Ticks;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}
