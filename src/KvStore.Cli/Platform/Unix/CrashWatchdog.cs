using System.Globalization;
using System.IO.Pipes;
using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using System.Text;

namespace KvStore.Cli.Platform.Unix;

/// <summary>
/// A small process that kills the command if kvctl dies without stopping it, for example by SIGKILL or SIGSEGV. It
/// reads a pipe that only kvctl holds open, so the end of the pipe means that kvctl has gone. The kernel's parent-death
/// signal would not reach the processes that the command started.
/// </summary>
[UnsupportedOSPlatform("windows")]
internal sealed class CrashWatchdog : IDisposable
{
    private const string Dismissal = "dismissed";

    /// <summary>
    /// The watchdog's shell script. It forks first, so that the watchdog is not kvctl's child. After kvctl has died,
    /// the command's processes can no longer be found as its descendants, so the script finds them by an environment
    /// variable that they inherit. It searches several times, to catch processes that fork in the meantime.
    /// </summary>
    private const string Script = $$"""
        exec 3<&0 >/dev/null 2>&1
        {
          targets=
          while read -r line; do [ "$line" = {{Dismissal}} ] && exit; targets=$line; done
          kill -s KILL -- $targets
          [ -n "$1" ] || exit
          for pass in 1 2 3 4 5; do
            kill -s KILL $(grep -lsF "$1=" /proc/[0-9]*/environ | cut -d/ -f3)
          done
        } <&3 &
        """;

    private readonly AnonymousPipeServerStream _pipe = new(PipeDirection.Out, HandleInheritability.None);
    private readonly TextWriter _messages;
    private bool _isRunning;

    /// <summary>Starts the watchdog. This must happen before kvctl begins to adopt orphans.</summary>
    /// <param name="messages">Receives a warning if the watchdog cannot work.</param>
    public CrashWatchdog(TextWriter messages)
    {
        _messages = messages;
        var error = Spawn();
        _pipe.DisposeLocalCopyOfClientHandle();
        _isRunning = error == 0;
        if (!_isRunning) Warn($"/bin/sh: {Marshal.GetPInvokeErrorMessage(error)}");
    }

    /// <summary>The variable that marks the command's processes. Its name is unique, so that locks can nest.</summary>
    public string Variable { get; } = $"KVCTL_RUN_{Ambient.NewGuid():N}";

    /// <summary>
    /// Registers the command's process and its group, which are killed even if they unset the variable.
    /// </summary>
    public void Watch(int process, ProcessGroup group) => Send(group == ProcessGroup.Own
        ? string.Create(CultureInfo.InvariantCulture, $"{process} -{process}")
        : process.ToString(CultureInfo.InvariantCulture));

    /// <summary>Lets the watchdog exit without killing anything, once the command has been stopped.</summary>
    public void Dismiss() => Send(Dismissal);

    public void Dispose() => _pipe.Dispose();

    private void Send(string line)
    {
        if (!_isRunning) return;
        try
        {
            _pipe.Write(Encoding.ASCII.GetBytes(line + "\n"));
        }
        catch (IOException e)
        {
            _isRunning = false;
            if (line != Dismissal) Warn(e.Message);
        }
    }

    private void Warn(string reason) =>
        _messages.WriteLine($"kvctl: the command will keep running if kvctl is killed: {reason}");

    private int Spawn()
    {
        var marker = Descendants.CanList ? Variable : "";
        // No argument may contain "kvctl", or `pkill -f kvctl` would kill the watchdog too.
        nint[] words =
            [.. ((string[])["sh", "-c", Script, "kv-watchdog", marker]).Select(Marshal.StringToHGlobalAnsi), 0];
        var attributes = Marshal.AllocHGlobal(ChildProcess.AttributesBytes);
        var actions = Marshal.AllocHGlobal(ChildProcess.ActionsBytes);
        try
        {
            _ = LibcProcess.NewAttributes(attributes);
            // In its own process group, the watchdog survives a signal to kvctl's group.
            _ = LibcProcess.SetFlags(attributes, LibcProcess.SpawnInOwnGroup);
            _ = LibcProcess.NewActions(actions);
            _ = LibcProcess.SpawnWithDescriptor(actions, (int)_pipe.ClientSafePipeHandle.DangerousGetHandle(), 0);
            var error = LibcProcess.Spawn(out var shell, "/bin/sh\0"u8.ToArray(), actions, attributes, words,
                ChildProcess.Environment());
            _ = LibcProcess.EndActions(actions);
            _ = LibcProcess.EndAttributes(attributes);
            while (error == 0 && LibcProcess.Wait(shell, out _, 0) < 0
                && Marshal.GetLastPInvokeError() == LibcProcess.ErrorInterrupted)
                continue;
            return error;
        }
        finally
        {
            foreach (var word in words) Marshal.FreeHGlobal(word);
            Marshal.FreeHGlobal(attributes);
            Marshal.FreeHGlobal(actions);
        }
    }
}
