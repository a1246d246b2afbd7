namespace KvStore.Storage.Platform;

/// <summary>Detects that a path no longer names the file that was opened through it. Thread-safe.</summary>
internal abstract class FileIdentity
{
    /// <summary>Whether the path and the handle had the same mark when the file was opened.</summary>
    private bool _isReliable;

    /// <summary>
    /// Some network and FUSE file systems renumber their files, so the handle's mark is never cached. It must be the
    /// same before and after the path is examined.
    /// </summary>
    public bool IsReplaced
    {
        get
        {
            if (!_isReliable) return false;

            try
            {
                if (MarkOfHandle() is not { } open || MarkOfPath() is not { } named) return false;
                return named != open && MarkOfHandle() == open;
            }
            catch (ObjectDisposedException)
            {
                return false;
            }
        }
    }

    /// <summary>Tests whether the file system identifies the file. Call it as soon as the file is open.</summary>
    public FileIdentity Calibrate()
    {
        _isReliable = MarkOfHandle() is { } open && MarkOfPath() == open;
        return this;
    }

    /// <summary>Returns a value that distinguishes the open file from its copies, or null after an error.</summary>
    protected abstract UInt128? MarkOfHandle();

    /// <summary>Returns the mark of the file that the path names, or null if it is missing or after an error.</summary>
    protected abstract UInt128? MarkOfPath();
}
