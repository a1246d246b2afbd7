using System.Runtime.InteropServices;
using KvStore.Jepsen;
using KvStore.Jepsen.Runs;
using KvStore.Jepsen.Soak;

// Exit codes: 0 if no problem was found, 1 if a check failed or the run could not finish, 2 for a usage error.
using var stop = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);
using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, OnSignal);
var usage = $"usage: {RunCommand.Usage}\n       {CheckCommand.Usage}\n       {SoakCommand.Usage}";
try
{
    if (args.Contains("--help"))
    {
        Console.WriteLine(usage);
        Console.WriteLine(HelpText.Details);
        return 0;
    }

    return args switch
    {
        ["run", .. var rest] => await RunCommand.RunAsync(rest, Console.Out, stop.Token),
        ["check", .. var rest] => CheckCommand.Run(rest, Console.Out, stop.Token),
        ["soak", .. var rest] => await SoakCommand.RunAsync(rest, Console.Out, stop.Token),
        _ => throw new UsageException(usage),
    };
}
catch (UsageException e)
{
    Console.Error.WriteLine(e.Message);
    return 2;
}
catch (OperationCanceledException) when (stop.IsCancellationRequested)
{
    Console.WriteLine("Unknown (stopped before the end)");
    return 1;
}
catch (Exception e) when (e is TimeoutException or InvalidOperationException or IOException
    or KvStore.Client.KvException)
{
    Console.Error.WriteLine(e.Message);
    return 1;
}

void OnSignal(PosixSignalContext context)
{
    context.Cancel = true;
    stop.Cancel();
}
