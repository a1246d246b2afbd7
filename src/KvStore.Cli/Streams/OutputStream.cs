using System.Runtime.InteropServices;

namespace KvStore.Cli.Streams;

/// <summary>
/// Standard output or error. Unlike the console's stream it tells when the reader has gone, and unlike a file's it
/// writes where the descriptor stands, which other processes share.
/// </summary>
internal sealed class OutputStream(int descriptor) : WriteOnlyStream, IOutputDevice
{
    public bool IsTerminal => IsTerminalDevice(descriptor) == 1;

    /// <exception cref="ReaderGoneException">Nobody reads any more.</exception>
    /// <exception cref="IOException">It cannot be written.</exception>
    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            var written = DescriptorCalls.Write(descriptor, ref MemoryMarshal.GetReference(buffer), buffer.Length);
            if (written >= 0) buffer = buffer[(int)written..];
            else Recover(Marshal.GetLastPInvokeError());
        }
    }

    /// <summary>
    /// Ends when the reader has gone, or with the token. What is no pipe, socket or terminal has no reader that could
    /// go.
    /// </summary>
    public void WaitUntilReaderGone(CancellationToken cancellationToken)
    {
        const int LookEveryMilliseconds = 200;
        var polled = new DescriptorCalls.Polled { Descriptor = descriptor };
        while (!cancellationToken.IsCancellationRequested)
            if (DescriptorCalls.Poll(ref polled, 1, LookEveryMilliseconds) > 0
                && (polled.Returned & DescriptorCalls.ReaderGone) != 0)
                return;
    }

    [DllImport("libc", EntryPoint = "isatty")]
    private static extern int IsTerminalDevice(int descriptor);

    private void Recover(int error)
    {
        const int Interrupted = DescriptorCalls.ErrorInterrupted;
        if (error == Interrupted) return;
        if (error == DescriptorCalls.ErrorBrokenPipe) throw new ReaderGoneException();
        if (error != (OperatingSystem.IsLinux() ? 11 : 35))
            throw new IOException($"the output cannot be written: {Marshal.GetPInvokeErrorMessage(error)}");
        // Somebody who shares it, such as ssh, has made it one that does not wait.
        var polled = new DescriptorCalls.Polled { Descriptor = descriptor, Events = DescriptorCalls.Writable };
        _ = DescriptorCalls.Poll(ref polled, 1, Timeout.Infinite);
    }
}
