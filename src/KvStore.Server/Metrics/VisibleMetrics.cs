using System.Security.Cryptography;
using System.Text;
using KvStore.Server.Access;

namespace KvStore.Server.Metrics;

/// <summary>
/// Reads the metrics for a caller. The name of a prefix, an index or a queue that it may not read becomes an alias,
/// which is the same on all nodes, so that series stay distinct and can be aggregated.
/// </summary>
internal sealed class VisibleMetrics(MetricReader reader, AccessGate gate)
{
    private const int AliasBytes = 6;

    public IReadOnlyList<MetricFamily> Read(Caller caller)
    {
        var families = reader.Read();
        var view = gate.ViewOf(caller);
        if (view.ReadsEverything) return families;

        return [.. families.Select(family => family with { Series = [.. family.Series.Select(Hide)] })];

        MetricSeries Hide(MetricSeries series) => series with { Labels = [.. series.Labels.Select(HideLabel)] };

        KeyValuePair<string, object?> HideLabel(KeyValuePair<string, object?> label) =>
            label.Value is KeyLabel keys && !view.ReadsPrefix(keys.Keyspace, keys.Prefix)
                ? new(label.Key, keys.Substitute ?? AliasOf(keys.Text)) : label;
    }

    /// <summary>The hash has a secret key, so that a caller cannot test guesses of the name.</summary>
    private string AliasOf(string name)
    {
        var hash = HMACSHA256.HashData(gate.LastUsers.State.TokenKey.Span, Encoding.UTF8.GetBytes($"label {name}"));
        return $"hidden-{Convert.ToHexStringLower(hash, 0, AliasBytes)}";
    }
}
