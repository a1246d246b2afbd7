using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Server.Diagnostics.Top;

/// <summary>Adds up the rates of samples by one of their properties.</summary>
/// <param name="samplesMin">Rows with fewer samples are omitted, unless one of their samples had a probability of 1.
/// Under an even load, such rows would show arbitrary keys with rates that are much too high.</param>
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
