using Microsoft.Win32.SafeHandles;

namespace KvStore.Cli.Held;

/// <summary>
/// The terminal of a job that is kvctl alone. The command gets it, as a shell would give it: Ctrl-C and Ctrl-Z reach
/// the command and not kvctl, which stops along with it. Where others share kvctl's process group (a pipeline, a
/// script), the command stays in that group, and has the terminal with them.
/// </summary>
internal sealed class Terminal : IDisposable
{
    private const int BackgroundRead = 21, BackgroundWrite = 22;
    private const nint Ignore = 1;

    private readonly SafeFileHandle _handle;

    private Terminal(SafeFileHandle handle) => _handle = handle;

    /// <summary>Null when this process has none to give.</summary>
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
        if (ProcessCalls.ForegroundGroup(handle) == ProcessCalls.OwnGroup() && !Descendants.GroupIsShared())
        {
            // Else taking it back would stop this process, which is in the background then.
            _ = ProcessCalls.SetHandler(BackgroundWrite, Ignore);
            return new Terminal(handle);
        }
        handle.Dispose();
        return null;
    }

    /// <summary>
    /// Lets a command take the terminal before its first instruction, so that no key that is meant for it reaches
    /// kvctl. False where the system cannot do that.
    /// </summary>
    public bool GiveAtStart(nint spawnActions) =>
        ProcessCalls.CanSpawnInForeground && ProcessCalls.SpawnInForeground(spawnActions, _handle) == 0;

    /// <summary>What was stopped because it did not have the terminal yet goes on.</summary>
    public void GiveTo(int group)
    {
        if (ProcessCalls.ForegroundGroup(_handle) == ProcessCalls.OwnGroup())
            _ = ProcessCalls.SetForegroundGroup(_handle, group);
        _ = Signals.Send(-group, Signals.Continue);
    }

    /// <summary>The command was stopped: so does kvctl, whose shell then has its say; and both go on.</summary>
    /// <param name="group">The command's.</param>
    /// <param name="signal">What stopped it.</param>
    /// <param name="mayGoOn">Asked after a pause of any length.</param>
    public void Stopped(int group, int signal, Func<bool> mayGoOn)
    {
        // It can have asked for the terminal in the moment before it was given.
        var foreground = ProcessCalls.ForegroundGroup(_handle);
        var hadNoneYet = signal is BackgroundRead or BackgroundWrite
            && (foreground == group || foreground == ProcessCalls.OwnGroup());
        // When the terminal has gone there is no shell that would let this process go on: it has to live, to end the
        // command.
        if (!hadNoneYet && foreground > 0)
        {
            TakeBack(group);
            _ = ProcessCalls.SignalSelf(Signals.TerminalStop);
        }
        if (mayGoOn()) GiveTo(group);
    }

    /// <summary>Unless somebody else has it by now: a shell that put kvctl into the background.</summary>
    public void TakeBack(int group)
    {
        var foreground = ProcessCalls.ForegroundGroup(_handle);
        if (foreground > 0 && (foreground == group || Signals.Send(-foreground, 0) != 0))
            _ = ProcessCalls.SetForegroundGroup(_handle, ProcessCalls.OwnGroup());
    }

    public void Dispose()
    {
        // From a command that took it and could not be run.
        TakeBack(group: 0);
        _handle.Dispose();
    }
}
