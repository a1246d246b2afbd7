using System.Runtime.InteropServices;

namespace KvStore.Cli.Held;

/// <summary>Which process group a command runs in.</summary>
internal enum ProcessGroup
{
    /// <summary>kvctl's own.</summary>
    Shared,
    /// <summary>One that has the command's process id as its number.</summary>
    Own,
}

/// <summary>
/// A command with kvctl's input, output and environment. Words go to it byte by byte, whatever their encoding.
/// </summary>
internal sealed class ChildProcess
{
    /// <summary>More than the C libraries' structures for attributes, actions and sets of signals take.</summary>
    public const int AttributesBytes = 1024, ActionsBytes = 256, SignalsBytes = 256;
    private const int BrokenPipe = 13, BackgroundWrite = 22;

    private readonly TaskCompletionSource<int> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private ChildProcess(int id) => Id = id;

    public int Id { get; }

    /// <summary>Its exit code; 128 + the signal for one that a signal ended.</summary>
    public Task<int> Ended => _ended.Task;

    /// <summary>Null when it cannot be started; then with the system's error.</summary>
    /// <param name="command">Program and arguments.</param>
    /// <param name="variables">Added to its environment.</param>
    /// <param name="group">Its process group.</param>
    /// <param name="terminal">Given to that group.</param>
    /// <param name="stopped">Called with the signal each time that it was stopped.</param>
    /// <param name="error">0 when it runs.</param>
    public static ChildProcess? Start(
        IReadOnlyList<string> command, IEnumerable<(string Name, string Value)> variables, ProcessGroup group,
        Terminal? terminal, Action<ChildProcess, int> stopped, out int error)
    {
        foreach (var (name, value) in variables) _ = ProcessCalls.SetVariable(Terminated(name), Terminated(value), 1);
        var words = new nint[command.Count + 1];
        var attributes = Marshal.AllocHGlobal(AttributesBytes);
        var actions = Marshal.AllocHGlobal(ActionsBytes);
        var signals = Marshal.AllocHGlobal(SignalsBytes);
        try
        {
            for (var i = 0; i < command.Count; i++) words[i] = Copy(Terminated(command[i]));
            _ = ProcessCalls.NewAttributes(attributes);
            // What .NET and the terminal's hand-over ignore is no business of the command's.
            _ = ProcessCalls.EmptySignals(signals);
            foreach (var signal in (int[])[BrokenPipe, BackgroundWrite]) _ = ProcessCalls.AddSignal(signals, signal);
            _ = ProcessCalls.SetDefaultSignals(attributes, signals);
            var grouped = group == ProcessGroup.Own ? ProcessCalls.SpawnInOwnGroup : (short)0;
            _ = ProcessCalls.SetFlags(attributes, (short)(ProcessCalls.SpawnWithDefaultSignals | grouped));
            _ = ProcessCalls.NewActions(actions);
            var isGiven = terminal?.GiveAtStart(actions) ?? false;
            error = ProcessCalls.Spawn(out var id, Terminated(command[0]), actions, attributes, words, Environment());
            _ = ProcessCalls.EndActions(actions);
            _ = ProcessCalls.EndAttributes(attributes);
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
    /// Takes the exit codes of all children: the orphans that this process inherits would stay as zombies for as long
    /// as the command runs.
    /// </summary>
    private void Wait(Action<ChildProcess, int> stopped)
    {
        while (true)
        {
            var child = ProcessCalls.Wait(ProcessCalls.AnyChild, out var status, ProcessCalls.WaitStopped);
            if (child < 0)
            {
                if (Marshal.GetLastPInvokeError() == ProcessCalls.ErrorInterrupted) continue;
                // Somebody else has taken its exit code, such as a parent that had SIGCHLD ignored.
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

    /// <summary>The C library's own list of variables, with those just set.</summary>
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
