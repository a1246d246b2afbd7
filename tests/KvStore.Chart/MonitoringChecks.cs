using System.Net;
using System.Security.Cryptography.X509Certificates;

namespace KvStore.Chart;

/// <summary>
/// Checks the chart's ServiceMonitor and PrometheusRule by scraping a node and evaluating alerts, as a Prometheus that
/// is managed by the Prometheus Operator would.
/// </summary>
internal static class MonitoringChecks
{
    private const string Objects = "/apis/monitoring.coreos.com/v1/namespaces/kvstore";

    public static async Task RunAsync(InstalledRelease release)
    {
        await ScrapeAsync(release);
        var spec = (await release.Api.FindAsync($"{Objects}/prometheusrules/kvstore")).At("spec")!;
        var rules = spec.Items("groups").SelectMany(group => group.Items("rules"));
        Check.Equal(File.ReadLines("config/prometheus/alerts.yml").Count(line => line.Contains("- alert:")),
            rules.Count(rule => rule.Text("expr").Contains("{kvstore=\"kvstore/kvstore\"")), "the release's alerts");
        Check.Equal(1 + 3, rules.Sum(rule => rule.Text("expr").Split("absent(up{").Length - 1),
            "the conditions for missing pods, which are one for the cluster and one for each node");
        if (await Shell.RunAsync("command -v promtool || true") == "")
            Console.WriteLine("skipped chart: promtool is missing, so the alerts were not evaluated");
        else await CheckMissingBackupAsync(spec.ToJsonString());
    }

    /// <summary>
    /// An alert must fire for a backup that reports no metrics because it cannot start, for example when its location
    /// belongs to another cluster.
    /// </summary>
    private static Task<string> CheckMissingBackupAsync(string rules) => Shell.RunAsync($$"""
        cd "$(dirname "$KUBECONFIG")"
        echo {{Shell.Quote(rules)}} >rules.yml
        cat >rules.test.yml <<END
        rule_files: [rules.yml]
        tests:
          - promql_expr_test:
              - expr: count(ALERTS{alertname=~"KvStoreBackup.*",alertstate="firing",severity="critical"})
                eval_time: 35m
                exp_samples: [{ value: 1 }]
        END
        promtool test rules rules.test.yml
        """);

    private static async Task ScrapeAsync(InstalledRelease release)
    {
        var monitor = (await release.Api.FindAsync($"{Objects}/servicemonitors/kvstore")).At("spec");
        var endpoint = monitor.Items("endpoints").Single();
        var selector = monitor.At("selector/matchLabels")!.AsObject().Select(label => $"{label.Key}={label.Value}");
        var services = await release.ListAsync($"services?labelSelector={string.Join(',', selector)}");
        Check.Equal(3, services.Count, "the scraped services");
        var port = services[0].Items("spec/ports").Single(each => each.Text("name") == endpoint.Text("port"))["port"];
        var url = $"{endpoint["scheme"]}://{services[0].Text("metadata/name")}.kvstore.svc:{port}{endpoint["path"]}";
        var tls = endpoint["tlsConfig"];
        var files = await release.MountAsync(tls.Text("keySecret/name"));
        using var scraper = X509Certificate2.CreateFromPemFile(
            $"{files}/{tls.Text("cert/secret/key")}", $"{files}/{tls.Text("keySecret/key")}");
        Check.Equal(HttpStatusCode.OK, await StatusAsync([scraper]), url);
        Check.Equal(HttpStatusCode.Unauthorized, await StatusAsync([]), $"{url} without a certificate");

        async Task<HttpStatusCode> StatusAsync(X509CertificateCollection certificates)
        {
            var handler = ApiServer.Trusting($"{files}/{tls.Text("ca/secret/key")}");
            handler.SslOptions.ClientCertificates = certificates;
            using var http = new HttpClient(handler) { DefaultRequestHeaders = { Host = tls.Text("serverName") } };
            using var response = await http.GetAsync(url);
            return response.StatusCode;
        }
    }
}
