using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Cli.Platform.Unix;

/// <summary>
/// Hands the controlling terminal to the command, as a shell would, if kvctl is the only process of its job. Ctrl-C and
/// Ctrl-Z then reach the command instead of kvctl, and kvctl suspends itself when the command is suspended. If other
/// processes share kvctl's process group, as in a pipeline or a script, the command stays in that group and shares the
/// terminal with them.
/// </summary>
/// <remarks>
/// Without /proc, the command always has its own group, and kvctl assumes a pipeline if one of its standard streams is
/// a pipe. The pipeline, which may end in a pager, then keeps the terminal until the command asks for it.
/// </remarks>
[UnsupportedOSPlatform("windows")]
internal sealed class Terminal : IDisposable
{
    public const int BackgroundRead = 21, BackgroundWrite = 22;
    private const nint Default = 0, Ignore = 1;

    private static readonly bool IsInPipeline =
        !Descendants.CanList && Enumerable.Range(0, 3).Any(LibcDescriptors.IsPipe);

    private readonly SafeFileHandle _handle;
    private bool _isRequested;
    private SuspensionRelay? _suspension;

    private Terminal(SafeFileHandle handle) => _handle = handle;

    /// <summary>
    /// Opens the controlling terminal. Returns null if the command will never receive it from kvctl.
    /// </summary>
    public static Terminal? ToHandOver()
    {
        SafeFileHandle handle;
        try
        {
            handle = File.OpenHandle("/dev/tty", FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
        if (IsInPipeline
            || (LibcProcess.ForegroundGroup(handle) == LibcProcess.OwnGroup() && !Descendants.GroupIsShared()))
        {
            // Ignore SIGTTOU, which would stop this process when it takes the terminal back from the background.
            _ = LibcProcess.SetHandler(BackgroundWrite, Ignore);
            // SIGTTIN reaches the whole group if a pager reads meanwhile. It must not stop the renewals of the lock.
            if (IsInPipeline) _ = LibcProcess.SetHandler(BackgroundRead, Ignore);
            return new Terminal(handle);
        }
        handle.Dispose();
        return null;
    }

    /// <summary>
    /// Arranges for the command to receive the terminal before it starts executing, so that no keystroke meant for it
    /// reaches kvctl. Returns false if the system does not support this.
    /// </summary>
    public bool GiveAtStart(nint spawnActions)
    {
        if (!IsInPipeline)
            return LibcProcess.CanSpawnInForeground && LibcProcess.SpawnInForeground(spawnActions, _handle) == 0;
        _suspension = new SuspensionRelay();
        return false;
    }

    /// <summary>
    /// Makes the group the foreground group unless a pipeline keeps the terminal, and resumes any process that was
    /// stopped for using the terminal too early.
    /// </summary>
    public void GiveTo(int group)
    {
        if (IsInPipeline && !_isRequested) _suspension ??= new SuspensionRelay();
        else if (LibcProcess.ForegroundGroup(_handle) == LibcProcess.OwnGroup())
            _ = LibcProcess.SetForegroundGroup(_handle, group);
        _ = Signals.Send(-group, Signals.Continue);
        _suspension?.ForwardTo(group);
    }

    /// <summary>
    /// Handles a suspension of the command. kvctl suspends itself to return control to its shell, and resumes the
    /// command when it is resumed itself.
    /// </summary>
    /// <param name="group">The command's process group.</param>
    /// <param name="signal">The signal that stopped the command.</param>
    /// <param name="mayGoOn">Returns whether the command may still resume, since the suspension can last arbitrarily
    /// long.</param>
    public void Stopped(int group, int signal, Func<bool> mayGoOn)
    {
        // Detect whether the command was stopped only because it accessed the terminal just before receiving it. In
        // that case kvctl resumes the command without suspending itself.
        var foreground = LibcProcess.ForegroundGroup(_handle);
        var hadNoneYet = signal is BackgroundRead or BackgroundWrite
            && (foreground == group || foreground == LibcProcess.OwnGroup());
        _isRequested |= signal is BackgroundRead or BackgroundWrite;
        Interlocked.Exchange(ref _suspension, null)?.Dispose();
        // Suspend this process only if the terminal still exists. Otherwise no shell would resume it, and it could not
        // terminate the command.
        if (!hadNoneYet && foreground > 0)
        {
            TakeBack(group);
            if (IsInPipeline && signal is BackgroundRead or BackgroundWrite) AskForTerminal();
            else _ = LibcProcess.SignalSelf(Signals.TerminalStop);
        }
        if (mayGoOn()) GiveTo(group);
    }

    /// <summary>
    /// Takes the terminal back, unless another live group owns it, such as a shell that moved kvctl to the background.
    /// </summary>
    public void TakeBack(int group)
    {
        var foreground = LibcProcess.ForegroundGroup(_handle);
        if (foreground > 0 && (foreground == group || Signals.Send(-foreground, 0) != 0))
            _ = LibcProcess.SetForegroundGroup(_handle, LibcProcess.OwnGroup());
    }

    public void Dispose()
    {
        Interlocked.Exchange(ref _suspension, null)?.Dispose();
        // A pager has been stopped if it used the terminal while the command had it.
        if (IsInPipeline && _isRequested) _ = Signals.Send(-LibcProcess.OwnGroup(), Signals.Continue);
        _handle.Dispose();
    }

    /// <summary>Stops this process as a background read would, so that an outer kvctl hands the terminal on.</summary>
    private static void AskForTerminal()
    {
        _ = LibcProcess.SetHandler(BackgroundRead, Default);
        _ = LibcProcess.SignalSelf(BackgroundRead);
        _ = LibcProcess.SetHandler(BackgroundRead, Ignore);
    }
}
