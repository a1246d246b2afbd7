using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.Diagnostics.Top;

/// <summary>Groups samples into report rows by one of their properties, and adds up each row's rates.</summary>
/// <param name="samplesMin">The minimum number of samples that a row needs to be reported. Under an even load, a row
/// with fewer samples would show an arbitrary key with a rate that is much too high. A row is exempt if it has a sample
/// that was certain to be selected (probability 1).</param>
internal sealed class RateAggregator<T>(int samplesMin)
    where T : notnull
{
    private readonly Dictionary<T, (CallRates Rates, int Samples)> _rows = [];

    public void Add(T row, CallRates rates, float probability)
    {
        var (sum, samples) = _rows.GetValueOrDefault(row);
        _rows[row] = (TopLists.Add(sum ?? new CallRates(), rates), samples + (probability < 1 ? 1 : samplesMin));
    }

    public IEnumerable<(T Row, CallRates Rates)> Greatest(TopOrder order, int limit) => TopLists.Greatest(
        _rows.Where(row => row.Value.Samples >= samplesMin).Select(row => (row.Key, row.Value.Rates)),
        row => row.Rates, order, limit);
}
