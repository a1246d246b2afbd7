// usage: compat RELEASE [STEP…]    KVCTL_ENDPOINTS names the cluster, and KVCTL_CA, KVCTL_CERT and KVCTL_KEY its TLS files.
await (args switch
{
    ["0.3.0"] => Release3.Stored.RunAsync(),
    ["0.4.0"] => Release4.Stored.RunAsync(),
    ["0.5.0", var step] => Release5.Stored.RunAsync(step),
    ["0.6.0", .. var step] => Release6.Stored.RunAsync(step),
    ["0.7.0", .. var step] => Release7.Stored.RunAsync(step),
    ["0.8.0"] => Release8.Stored.RunAsync(),
    _ => throw new ArgumentException($"Unknown release or step: {string.Join(' ', args)}"),
});
return Checks.Summary();
