using System.ComponentModel;
using System.Diagnostics;
using KvStore.Cli.Platform;
using KvStore.Shared.Platform;

namespace KvStore.Cli.Local;

internal enum ProcessState
{
    Stopped,
    Running,
    Paused,
}

internal enum NodeSignal
{
    Terminate,
    Kill,
    Pause,
    Resume,
}

/// <summary>
/// Starts a node's process detached from the shell, and sends signals to it. It never signals an unrelated process that
/// has reused the node's process id.
/// </summary>
internal static class NodeProcess
{
    /// <summary>Starts a node in the background, with its output appended to its log file.</summary>
    public static Process Start(string server, LocalNode node)
    {
        // Recreate the directory, because the log is stored in the data directory, which the user may have deleted.
        PrivateFiles.CreateDirectory(Path.GetDirectoryName(node.LogFile)!);
        PrivateFiles.CreateIfMissing(node.LogFile);
        try
        {
            return INodeProcesses.Current.Start(
                [.. ServerBinary.CommandOf(server), "--config", node.ConfigFile], node.LogFile);
        }
        catch (Win32Exception e)
        {
            throw new CommandException(ExitCode.Error, $"{server} could not be started: {e.Message}");
        }
    }

    public static ProcessState StateOf(LocalNode node) => INodeProcesses.Current.StateOf(node);

    /// <returns>False if the node's process has already exited.</returns>
    public static bool Signal(LocalNode node, NodeSignal signal)
    {
        if (StateOf(node) == ProcessState.Stopped) return false;
        try
        {
            INodeProcesses.Current.Send(node, signal);
        }
        catch (Win32Exception e)
        {
            if (StateOf(node) != ProcessState.Stopped)
                throw new CommandException(ExitCode.Error,
                    $"node {node.NodeId} (process {node.ProcessId}) could not be signalled: {e.Message}");
        }
        return true;
    }

    /// <summary>Waits until a signalled process has released its ports and files. Returns false on timeout.</summary>
    public static async Task<bool> HasEndedAsync(LocalNode node, TimeSpan within)
    {
        var started = Ambient.Time.GetTimestamp();
        while (!INodeProcesses.Current.IsGone(node))
        {
            if (Ambient.Time.GetElapsedTime(started) > within) return false;
            await Ambient.Delay(TimeSpan.FromMilliseconds(20));
        }
        return true;
    }
}
