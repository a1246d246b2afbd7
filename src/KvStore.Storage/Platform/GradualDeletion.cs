using System.Collections.Concurrent;
using System.Runtime.Versioning;

namespace KvStore.Storage.Platform;

/// <summary>
/// Frees the space of large unlinked files in small steps on a background thread. A file system that discards freed
/// blocks would otherwise delay every sync on the disk while it frees a whole file (docs/internals/formats/file-io.md).
/// </summary>
[SupportedOSPlatform("linux")]
internal sealed class GradualDeletion
{
    internal const long StepBytes = 2 << 20;

    /// <summary>
    /// The maximum number of queued files. It is limited because each of them keeps a descriptor open.
    /// </summary>
    private const int WaitingFilesMax = 64;

    private readonly ulong _freeBytesMin;
    private readonly Action _pause;
    private readonly Lazy<BlockingCollection<LibcHandle>> _waitingFiles;

    /// <param name="freeBytesMin">With less free disk space than this, files are freed at once.</param>
    /// <param name="pause">Runs after every step.</param>
    public GradualDeletion(ulong freeBytesMin, Action pause) =>
        (_freeBytesMin, _pause, _waitingFiles) = (freeBytesMin, pause, new(Start));

#pragma warning disable RS0030 // Only real files are deleted gradually.
    public static GradualDeletion Shared { get; } = new(4UL << 30, static () => Thread.Sleep(millisecondsTimeout: 5));
#pragma warning restore RS0030

    /// <summary>Takes ownership of the descriptor. Closing it frees all the space that the file still has.</summary>
    public void Release(LibcHandle unlinked)
    {
        if (unlinked.IsInvalid || LengthOf(unlinked) <= StepBytes || !HasFreeSpace(unlinked)
            || !IsLastReference(unlinked) || !_waitingFiles.Value.TryAdd(unlinked))
            unlinked.Dispose();
    }

    /// <summary>
    /// Whether this descriptor is the only reference to the file. A file that still has a hard link or a reader must
    /// never be truncated.
    /// </summary>
    private static bool IsLastReference(LibcHandle file) => HasNoLinks(file) && HasNoOtherDescriptors(file);

    /// <summary>
    /// Truncates the file in steps. It stops early if the disk fills up or a step fails, because closing the file frees
    /// the rest.
    /// </summary>
    private void Shrink(LibcHandle file)
    {
        for (long length = LengthOf(file) - StepBytes; length > 0; length -= StepBytes)
        {
            if (!HasFreeSpace(file) || Libc.Truncate(file, length) != 0) return;
            _pause();
        }
    }

    private static long LengthOf(LibcHandle file) => Libc.Seek(file, 0, Libc.SeekEnd);

    private bool HasFreeSpace(LibcHandle file) =>
        Libc.FileSystemStatus(file, out Libc.StatVfs status) == 0
        && (UInt128)status.FragmentBytes * status.FragmentsAvailable >= _freeBytesMin;

    private static bool HasNoLinks(LibcHandle file)
    {
        try
        {
            return Libc.FileStatus(file, "", Libc.EmptyPath, Libc.StatusLinks, out Libc.StatX status) == 0
                && (status.Fields & Libc.StatusLinks) != 0 && status.Links == 0;
        }
        catch (EntryPointNotFoundException)
        {
            return false;
        }
    }

    /// <summary>
    /// Whether no other descriptor has the file open. The test takes a write lease, which Linux grants only to a file's
    /// sole descriptor. A concurrent open sends a signal to the lease holder, so the default SIGIO, which would
    /// terminate the process, is replaced by a signal that is ignored.
    /// </summary>
    private static bool HasNoOtherDescriptors(LibcHandle file) =>
        Libc.Control(file, Libc.SetSignal, Libc.SignalUrgent) == 0
        && Libc.Control(file, Libc.SetLease, Libc.LeaseWrite) == 0
        && Libc.Control(file, Libc.SetLease, Libc.LeaseNone) == 0;

    private BlockingCollection<LibcHandle> Start()
    {
        BlockingCollection<LibcHandle> files = new(WaitingFilesMax);
        new Thread(() =>
        {
            foreach (LibcHandle file in files.GetConsumingEnumerable())
                using (file) Shrink(file);
        }) { IsBackground = true, Name = "file deletion" }.Start();
        return files;
    }
}
