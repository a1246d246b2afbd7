using System.Diagnostics;
using System.Globalization;
using System.Runtime.Versioning;
using KvStore.Cli.Platform.Windows;

namespace KvStore.Jepsen.Processes;

/// <summary>
/// Kills any remaining nodes when this program exits, even after SIGKILL. A shell in a separate session reads process
/// ids from a pipe, and kills those processes when the pipe is closed. On Windows, a job object has the same effect.
/// </summary>
internal sealed class ProcessGuard : IDisposable
{
    /// <summary>
    /// The shell script that kills the nodes. It compares process start times, so it never kills an unrelated process
    /// that has reused a node's process id.
    /// </summary>
    private const string Script = """
        name() { echo "$1:$(sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f 20)"; }
        watched=
        while read -r what id; do
          case $what in
            watch) watched="$watched $(name "$id")";;
            forget) watched=$(printf '%s\n' $watched | grep -v "^$id:");;
          esac
        done
        for each in $watched; do
          if [ "$(name "${each%:*}")" = "$each" ]; then kill -9 "${each%:*}" 2>/dev/null; fi
        done
        """;

    private readonly object _lock = new();
    private readonly Process? _shell;

    public ProcessGuard()
    {
        if (OperatingSystem.IsWindows())
        {
            JoinJob();
            return;
        }
        var start = new ProcessStartInfo("/bin/sh") { UseShellExecute = false, RedirectStandardInput = true };
        foreach (var argument in (string[])["-c",
            "if command -v setsid >/dev/null 2>&1; then s=setsid; fi; exec $s /bin/sh -c \"$0\"", Script])
            start.ArgumentList.Add(argument);
        _shell = Process.Start(start)
            ?? throw new InvalidOperationException("the guard of the node processes could not be started");
    }

    public void Watch(int process) => Tell("watch", process);

    public void Forget(int process) => Tell("forget", process);

    public void Dispose()
    {
        if (_shell is null) return;
        _shell.StandardInput.Close();
        _shell.WaitForExit();
        _shell.Dispose();
    }

    /// <summary>All later children inherit the job. Its handle stays open, so they are killed at the exit.</summary>
    [SupportedOSPlatform("windows")]
    private static void JoinJob()
    {
        var job = Kernel32.CreateJobObjectW(0, 0);
        var limits = new Kernel32.JobLimits { Flags = Kernel32.KillOnJobClose };
        Kernel32.Require(job != 0
            && Kernel32.SetInformationJobObject(job, Kernel32.ExtendedLimits, limits, Kernel32.JobLimits.Bytes)
            && Kernel32.AssignProcessToJobObject(job, Kernel32.CurrentProcess));
    }

    private void Tell(string what, int process)
    {
        if (_shell is null) return;
        lock (_lock)
        {
            _shell.StandardInput.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{what} {process}"));
            _shell.StandardInput.Flush();
        }
    }
}
