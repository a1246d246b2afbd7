using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace KvStore.Cli.Platform.Unix;

/// <summary>
/// Forwards Ctrl-Z to a command that does not have the terminal. kvctl would otherwise be suspended alone, and lose the
/// lock while the command runs.
/// </summary>
[UnsupportedOSPlatform("windows")]
internal sealed class SuspensionRelay : IDisposable
{
    private readonly Lock _gate = new();
    private readonly PosixSignalRegistration _registration;
    private int _group;
    private bool _isDue;

    public SuspensionRelay() => _registration = PosixSignalRegistration.Create(PosixSignal.SIGTSTP, context =>
    {
        context.Cancel = true;
        lock (_gate)
        {
            _isDue = true;
            Forward();
        }
    });

    /// <summary>Names the command's process group once it runs, and forwards a signal that arrived earlier.</summary>
    public void ForwardTo(int group)
    {
        lock (_gate)
        {
            _group = group;
            Forward();
        }
    }

    public void Dispose() => _registration.Dispose();

    private void Forward()
    {
        if (!_isDue || _group == 0) return;
        _isDue = false;
        _ = Signals.Send(-_group, Signals.TerminalStop);
    }
}
