using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Wal;

/// <summary>
/// Logs one line when disk space becomes scarce and one when there is clearly enough again, instead of one line each
/// time the limit is crossed.
/// </summary>
internal sealed class FreeSpaceLogger(WalOptions options, ILogger logger)
{
    private bool _isScarce;

    public void Observe(long available)
    {
        long enough = options.ReserveBytes + (_isScarce ? options.ReserveBytes / 4 : 0);
        if (available < enough == _isScarce) return;
        _isScarce = !_isScarce;
        if (_isScarce)
            WalLogMessages.DiskNearlyFull(logger, options.Directory, available >> 20, options.ReserveBytes >> 20);
        else WalLogMessages.DiskHasRoom(logger, options.Directory, available >> 20);
    }
}
