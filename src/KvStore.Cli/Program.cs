using System.Runtime.InteropServices;
using KvStore.Cli;

using var console = CliConsole.OfProcess();
// Closing the terminal (SIGHUP) interrupts the command, just like Ctrl-C.
using var hangUp = new CancellationTokenSource();
using var registration = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal =>
{
    signal.Cancel = true;
    hangUp.Cancel();
});
try
{
    return await Kvctl.RunAsync(ProcessArguments.Read(args), console, hangUp.Token);
}
catch (CommandException e)
{
    console.Error.WriteLine($"kvctl: {e.Message}");
    return (int)e.Code;
}
