using System.Runtime.ExceptionServices;

namespace KvStore.Server.Hosting;

/// <summary>
/// Writes the exception that ends the server program to standard error, on whichever thread it occurs. The ordinary log
/// is not sufficient, because it allocates memory and is written later by another thread.
/// </summary>
internal sealed class CrashLog
{
    private readonly Stream _errors = Console.OpenStandardError();
    private readonly bool _hasHeapLimit = GC.GetConfigurationVariables()["GCHeapHardLimit"] is > 0L;
    private bool _isWritten;

    private CrashLog()
    {
    }

    /// <summary>Changes the whole process. Call it after the heap limit has been set.</summary>
    public static CrashLog Install()
    {
        var log = new CrashLog();
        // The first write initializes the console, and the higher limit has no effect until it is refreshed.
        log._errors.Write([]);
        if (log._hasHeapLimit)
            AppContext.SetData("GCHeapHardLimit", 2 * (ulong)GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        // This handler is called without an allocation, but only the event covers the main thread.
        ExceptionHandling.SetUnhandledExceptionHandler(failure =>
        {
            log.Write(failure);
            return false;
        });
        AppDomain.CurrentDomain.UnhandledException += (_, unhandled) => log.Write((Exception)unhandled.ExceptionObject);
        return log;
    }

    /// <summary>Writes the first failure. Later ones wait for it, so that they cannot end the process first.</summary>
    public void Write(Exception failure)
    {
        lock (_errors)
        {
            if (_isWritten) return;
            _isWritten = true;
            _errors.Write("The node stopped because of a failure: "u8);
            if (failure is OutOfMemoryException) _errors.Write("it has run out of memory. Raise its memory limit.\n"u8);
            // Formatting the stack trace and closing the node need memory.
            if (_hasHeapLimit) GC.RefreshMemoryLimit();
            Console.Error.WriteLine(failure is OutOfMemoryException ? failure.ToString() : failure.Message);
        }
    }
}
