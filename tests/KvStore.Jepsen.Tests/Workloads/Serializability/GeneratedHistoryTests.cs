using KvStore.Client;
using KvStore.Jepsen.Workloads.Serializability;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Tests.Workloads.Serializability;

public sealed class GeneratedHistoryTests
{
    [Theory]
    [InlineData(false, Verdict.Linearizable)]
    [InlineData(true, Verdict.NotLinearizable)]
    public async Task A_missing_index_is_excused_only_during_the_load(bool isQuiet, Verdict expected)
    {
        var history = new GeneratedHistory(now: () => 0) { IsQuiet = isQuiet };

        await history.RecordAsync(_ =>
            throw new KvNotFoundException("The index does not exist.") { Reason = KvErrorReason.IndexNotFound });

        Assert.Equal(expected, new SerialOrderSearch(history.Calls, hasUniqueCodes: false).Run().Verdict);
    }
}
