using System.Runtime.InteropServices;
using KvStore.Chart;

// tests/scripts/chart.sh starts the Kubernetes control plane, and then runs this program in the root of the checkout.
if (args is not [var home, .. var options])
{
    Console.Error.WriteLine("usage: KvStore.Chart HOME [--full | --cert-manager]");
    return 2;
}

// Handle SIGTERM and SIGINT, so that an interrupted test does not leave its pods running.
var stopped = new TaskCompletionSource();
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var api = new ApiServer(home);
using var kubelet = new Kubelet(api, home, stopped);
try
{
    await await Task.WhenAny(RunAsync(), stopped.Task);
    return 0;
}
catch (Exception e)
{
    Console.WriteLine(e is CheckFailedException ? e.Message : e.ToString());
    return 1;
}

async Task RunAsync()
{
    await kubelet.StartAsync();
    var release = new InstalledRelease(api, kubelet);
    if (options is ["--cert-manager"])
    {
        await CertManagerScenario.RunAsync(release, kubelet);
        return;
    }
    var manual = new ManualScenario(release, kubelet);
    await manual.RunAsync();
    if (options is ["--full"]) await new FailureScenario(api, release, kubelet).RunAsync();
    await manual.UninstallAsync();
}

void Stop(PosixSignalContext context)
{
    context.Cancel = true;
    stopped.TrySetException(new CheckFailedException("The test was interrupted."));
}
