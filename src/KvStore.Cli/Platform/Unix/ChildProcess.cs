using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace KvStore.Cli.Platform.Unix;

/// <summary>The process group in which a child command runs.</summary>
internal enum ProcessGroup
{
    /// <summary>The process group of kvctl.</summary>
    Shared,
    /// <summary>A new process group whose id is the command's process id.</summary>
    Own,
}

/// <summary>
/// A child process that inherits kvctl's standard streams and environment. Its arguments are passed as raw bytes,
/// regardless of their encoding.
/// </summary>
[UnsupportedOSPlatform("windows")]
internal sealed class ChildProcess
{
    /// <summary>
    /// Upper bounds for the sizes of libc's posix_spawnattr_t, posix_spawn_file_actions_t and sigset_t.
    /// </summary>
    public const int AttributesBytes = 1024, ActionsBytes = 256, SignalsBytes = 256;
    private const int BrokenPipe = 13;

    private readonly TaskCompletionSource<int> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ChildProcess(int id) => Id = id;

    public int Id { get; }

    /// <summary>
    /// Completes with the exit code, or with 128 plus the signal number if a signal terminated the process.
    /// </summary>
    public Task<int> Ended => _ended.Task;

    /// <summary>Starts the command. Returns null if it cannot be started.</summary>
    /// <param name="command">The program and its arguments.</param>
    /// <param name="variables">Additional environment variables.</param>
    /// <param name="group">The process group in which the command runs.</param>
    /// <param name="terminal">The terminal to hand over to that process group, or null.</param>
    /// <param name="stopped">Called with the signal number each time the process is stopped.</param>
    /// <param name="error">The system error code, or 0 on success.</param>
    public static ChildProcess? Start(
        IReadOnlyList<string> command, IEnumerable<(string Name, string Value)> variables, ProcessGroup group,
        Terminal? terminal, Action<ChildProcess, int> stopped, out int error)
    {
        foreach (var (name, value) in variables) _ = LibcProcess.SetVariable(Terminated(name), Terminated(value), 1);
        var words = new nint[command.Count + 1];
        var attributes = Marshal.AllocHGlobal(AttributesBytes);
        var actions = Marshal.AllocHGlobal(ActionsBytes);
        var signals = Marshal.AllocHGlobal(SignalsBytes);
        try
        {
            for (var i = 0; i < command.Count; i++) words[i] = Copy(Terminated(command[i]));
            _ = LibcProcess.NewAttributes(attributes);
            // Restore the defaults for SIGPIPE, which .NET ignores, and for the signals that Terminal ignores.
            _ = LibcProcess.EmptySignals(signals);
            foreach (var signal in (int[])[BrokenPipe, Terminal.BackgroundRead, Terminal.BackgroundWrite])
                _ = LibcProcess.AddSignal(signals, signal);
            _ = LibcProcess.SetDefaultSignals(attributes, signals);
            var grouped = group == ProcessGroup.Own ? LibcProcess.SpawnInOwnGroup : (short)0;
            _ = LibcProcess.SetFlags(attributes, (short)(LibcProcess.SpawnWithDefaultSignals | grouped));
            _ = LibcProcess.NewActions(actions);
            var isGiven = terminal?.GiveAtStart(actions) ?? false;
            error = LibcProcess.Spawn(out var id, Terminated(command[0]), actions, attributes, words, Environment());
            _ = LibcProcess.EndActions(actions);
            _ = LibcProcess.EndAttributes(attributes);
            if (error != 0) return null;
            if (!isGiven) terminal?.GiveTo(id);
            var child = new ChildProcess(id);
            new Thread(() => child.Wait(stopped)) { IsBackground = true, Name = "command" }.Start();
            return child;
        }
        finally
        {
            foreach (var word in words) Marshal.FreeHGlobal(word);
            Marshal.FreeHGlobal(attributes);
            Marshal.FreeHGlobal(actions);
            Marshal.FreeHGlobal(signals);
        }
    }

    /// <summary>
    /// Waits for the command to exit, and also reaps all other children. Adopted orphans would otherwise remain zombies
    /// while the command runs.
    /// </summary>
    private void Wait(Action<ChildProcess, int> stopped)
    {
        while (true)
        {
            var child = LibcProcess.Wait(LibcProcess.AnyChild, out var status, LibcProcess.WaitStopped);
            if (child < 0)
            {
                if (Marshal.GetLastPInvokeError() == LibcProcess.ErrorInterrupted) continue;
                // The child was reaped elsewhere, for example because kvctl's parent had set SIGCHLD to be ignored.
                _ended.SetException(
                    new CommandException(ExitCode.Error, "the command has exited, but its exit code is unavailable"));
                return;
            }
            if (child != Id) continue;
            if ((status & 0xFF) == 0x7F)
            {
                stopped(this, (status >> 8) & 0xFF);
                continue;
            }
            var signal = status & 0x7F;
            _ended.SetResult(signal == 0 ? (status >> 8) & 0xFF : 128 + signal);
            return;
        }
    }

    /// <summary>
    /// Returns libc's <c>environ</c> array, which includes the variables that were added with setenv.
    /// </summary>
    public static nint Environment() =>
        Marshal.ReadIntPtr(NativeLibrary.GetExport(NativeLibrary.GetMainProgramHandle(), "environ"));

    private static byte[] Terminated(string text) => [.. ByteText.Bytes(text), 0];

    private static nint Copy(byte[] bytes)
    {
        var copy = Marshal.AllocHGlobal(bytes.Length);
        Marshal.Copy(bytes, 0, copy, bytes.Length);
        return copy;
    }
}
