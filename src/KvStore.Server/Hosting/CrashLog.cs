using System.Runtime.ExceptionServices;
using KvStore.Server.Memory;

namespace KvStore.Server.Hosting;

/// <summary>
/// Writes the exception that ends the server program to standard error, on whichever thread it occurs. The ordinary log
/// is not sufficient, because it allocates memory and is written later by another thread.
/// </summary>
internal sealed class CrashLog
{
    private readonly Stream _errors = Console.OpenStandardError();
    private readonly HeapReserve _heap;
    private bool _isWritten;

    private CrashLog(HeapReserve heap) => _heap = heap;

    /// <summary>
    /// Registers the handlers for unhandled exceptions. This affects the whole process, so an embedded node does not
    /// call it.
    /// </summary>
    public static CrashLog Install(HeapReserve heap)
    {
        var log = new CrashLog(heap);
        // The first write initializes the console, which allocates. Do it now, while memory is available.
        log._errors.Write([]);
        // Both hooks are needed. The runtime calls this handler without allocating, but only the UnhandledException
        // event covers the main thread.
        ExceptionHandling.SetUnhandledExceptionHandler(failure =>
        {
            log.Write(failure);
            return false;
        });
        AppDomain.CurrentDomain.UnhandledException += (_, unhandled) => log.Write((Exception)unhandled.ExceptionObject);
        return log;
    }

    /// <summary>
    /// Writes only the first failure. Threads that fail later block until it is written, so that they cannot terminate
    /// the process before that.
    /// </summary>
    public void Write(Exception failure)
    {
        lock (_errors)
        {
            if (_isWritten) return;
            _isWritten = true;
            _errors.Write("The node stopped because of a failure: "u8);
            if (failure is OutOfMemoryException) _errors.Write("it has run out of memory. Raise its memory limit.\n"u8);
            // Formatting the stack trace and closing the node need memory.
            _heap.Open();
            Console.Error.WriteLine(failure is OutOfMemoryException ? failure.ToString() : failure.Message);
        }
    }
}
