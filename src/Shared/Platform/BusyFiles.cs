namespace KvStore.Shared.Platform;

/// <summary>
/// Windows refuses to rename, replace or delete a file while a reader, such as a virus scanner, has it open. These
/// methods wait up to two seconds for that reader. On other systems they make one attempt.
/// </summary>
internal static class BusyFiles
{
    private const int AttemptsMax = 100, PauseMilliseconds = 20;
    private const uint AccessDenied = 0x80070005, SharingViolation = 0x80070020, DirectoryNotEmpty = 0x80070091;

    public static void Move(string from, string to, bool overwrite) => Retry(() => File.Move(from, to, overwrite));

    public static void MoveDirectory(string from, string to) => Retry(() => Directory.Move(from, to));

    public static void Delete(string path) => Retry(() => File.Delete(path));

    public static void DeleteDirectory(string path) => Retry(() => Directory.Delete(path, recursive: true));

    /// <summary>Windows also refuses a read while another process is renaming or closing the file.</summary>
    public static T Read<T>(Func<T> read)
    {
        T result = default!;
        Retry(() => result = read());
        return result;
    }

    private static void Retry(Action access)
    {
        for (var attempt = 1;; attempt++)
        {
            try
            {
                access();
                return;
            }
            catch (Exception e) when (OperatingSystem.IsWindows() && attempt < AttemptsMax
                && (uint)e.HResult is AccessDenied or SharingViolation or DirectoryNotEmpty)
            {
#pragma warning disable RS0030 // Only a real file on Windows can be busy.
                Thread.Sleep(PauseMilliseconds);
#pragma warning restore RS0030
            }
        }
    }
}
