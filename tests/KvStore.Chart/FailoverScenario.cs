using KvStore.Client;

namespace KvStore.Chart;

/// <summary>Fails over between two Kubernetes clusters whose service accounts have different issuers.</summary>
internal static class FailoverScenario
{
    public static async Task RunAsync(Site primary, Site standby)
    {
        Console.WriteLine("install ...");
        foreach (var command in InstalledRelease.CommandsOf("Install"))
            if (command.StartsWith("docker ", StringComparison.Ordinal)) await Shell.RunAsync(command);
        await Task.WhenAll(primary.InstallAsync(),
            standby.InstallAsync($"--set standby.enabled=true,standby.location={primary.Location}"));
        await primary.KvctlAsync("issuer grant kubernetes admin --claim sub=system:serviceaccount:shop:default");
        await using (var first = await primary.SignInAsync(primary)) await first.PutAsync("order", "1");

        Console.WriteLine("follow ...");
        await Check.UntilAsync(
            async () => (await standby.KvctlAsync("issuer list")).Contains("shop:default", StringComparison.Ordinal),
            "the standby has the rule");
        await using var app = await standby.SignInAsync(standby);
        var stale = new KvReadOptions { Consistency = KvConsistency.Stale };
        await Check.UntilAsync(async () => await app.GetStringAsync("order", stale) == "1", "the standby has the key");
        await RequireRefusedAsync(standby, primary);
        await standby.UpgradeAsync();

        Console.WriteLine("fail over ...");
        foreach (var pod in primary.Kubelet.Pods) pod.LoseMachine();
        await standby.KvctlAsync($"standby promote {primary.Location} --yes", pod: "backup");
        await app.PutAsync("order", "2");
        await standby.UpgradeAsync("--set standby.enabled=false");
        await using var later = await standby.SignInAsync(standby);
        Check.Equal("2", await later.GetStringAsync("order"), "the key after the last upgrade");
        await RequireRefusedAsync(standby, primary);
        Console.WriteLine("= the second site's service accounts signed in before and after the failover");
    }

    private static async Task RequireRefusedAsync(Site site, Site issuer)
    {
        try
        {
            await using var stranger = await site.SignInAsync(issuer);
            throw new CheckFailedException($"{site.Release} has accepted a token of {issuer.Release}.");
        }
        catch (KvPermissionDeniedException e)
        {
            Check.Equal(KvErrorReason.TokenIssuer, e.Reason, "the refusal of the other site's token");
        }
    }
}
