using KvStore.Simulation.World;

namespace KvStore.Metamorphic.Commands;

/// <summary>All client commands. To add one, write its method and add it here with its relative frequency.</summary>
internal static class CommandList
{
    private static readonly (Command Command, int Weight)[] All =
    [
        (KeyCommands.PutAsync, 21),
        (KeyCommands.LoadAsync, 1),
        (KeyCommands.GetAsync, 4),
        (KeyCommands.DeleteAsync, 3),
        (KeyCommands.CompareAndSwapAsync, 4),
        (KeyCommands.CompareAndDeleteAsync, 2),
        (KeyCommands.IncrementAsync, 3),
        (KeyCommands.SetTtlAsync, 2),
        (KeyCommands.ScanAsync, 5),
        (KeyCommands.QueryAsync, 2),
        (KeyCommands.DeleteIntervalAsync, 1),
        (TransactionCommands.TransactionAsync, 6),
        (TransactionCommands.InteractiveTransactionAsync, 3),
        (HistoryCommands.MarkAsync, 7),
        (HistoryCommands.ReadAtMarkAsync, 5),
        (HistoryCommands.ReadBeforeMarkAsync, 3),
        (HistoryCommands.UnchangedSinceAsync, 2),
        (HistoryCommands.CompactAsync, 3),
        (HistoryCommands.OldestRevisionAsync, 3),
        (HistoryCommands.HoldSnapshotAsync, 1),
        (HistoryCommands.ReadHeldSnapshotAsync, 3),
        (WatchCommands.StartWatchAsync, 2),
        (WatchCommands.PollWatchAsync, 3),
        (WatchCommands.ReplayFromMarkAsync, 3),
        (LeaseCommands.GrantLeaseAsync, 3),
        (LeaseCommands.KeepAliveAsync, 1),
        (LeaseCommands.RevokeLeaseAsync, 1),
        (LeaseCommands.DescribeLeaseAsync, 2),
        (LeaseCommands.RevokeLeaseOfKeyAsync, 1),
        (LeaseCommands.ListLeasesAsync, 1),
        (LockCommands.AcquireLockAsync, 3),
        (LockCommands.ReleaseLockAsync, 1),
        (LockCommands.DescribeLockAsync, 1),
        (LockCommands.CampaignAsync, 1),
        (LockCommands.ProclaimOrResignAsync, 1),
        (KeyspaceCommands.CreateKeyspaceAsync, 3),
        (KeyspaceCommands.DropKeyspaceAsync, 1),
        (KeyspaceCommands.SetQuotaAsync, 2),
        (KeyspaceCommands.SpreadPrefixAsync, 1),
        (KeyspaceCommands.ListKeyspacesAsync, 1),
        (EtcdCommands.EtcdPutAsync, 5),
        (EtcdCommands.EtcdRangeAsync, 3),
        (EtcdCommands.EtcdDeleteAsync, 1),
        (EtcdCommands.EtcdTxnAsync, 2),
        (EtcdCommands.EtcdReplaceAsync, 1),
        (EtcdCommands.EtcdWatchAsync, 1),
        (EtcdLeaseCommands.EtcdGrantAsync, 2),
        (EtcdLeaseCommands.EtcdKeepAliveAsync, 1),
        (EtcdLeaseCommands.EtcdRevokeAsync, 1),
        (EtcdLeaseCommands.EtcdDescribeLeasesAsync, 1),
        (EtcdLeaseCommands.EtcdLockOrUnlockAsync, 1),
        (EtcdOperatorCommands.EtcdChangeUsersAsync, 2),
        (EtcdOperatorCommands.EtcdToggleAlarmAsync, 2),
    ];

    private static readonly Command[] Updates =
    [
        UpdateCommands.UpdateIntegerAsync, UpdateCommands.PatchAsync, UpdateCommands.AppendAsync,
        UpdateCommands.SellOrRestockAsync, UpdateCommands.SellOrRestockAsync, UpdateCommands.SellInteractivelyAsync,
    ];

    private static readonly Command[] Indexes =
    [
        .. Enumerable.Repeat<Command>(IndexCommands.PutDocumentAsync, 7),
        .. Enumerable.Repeat<Command>(IndexCommands.QueryIndexAsync, 4),
        IndexCommands.CreateIndexAsync, IndexCommands.CreateIndexAsync, IndexCommands.DropIndexAsync,
        IndexCommands.PatchDocumentAsync, IndexCommands.PatchDocumentAsync, IndexCommands.SwapDocumentsAsync,
        IndexCommands.QueryIndexInTransactionAsync, IndexCommands.QueryIndexInTransactionAsync,
    ];

    private static readonly Command[] Tenants =
    [
        .. Enumerable.Repeat<Command>(TenantCommands.PutLoginAsync, 18),
        .. Enumerable.Repeat<Command>(TenantCommands.QueryLoginsAsync, 6),
        .. Enumerable.Repeat<Command>(TenantCommands.AcquireTenantLockAsync, 8),
        TenantCommands.RecreateTenantAsync,
    ];

    private static readonly Command[] Weighted =
        [.. All.SelectMany(each => Enumerable.Repeat(each.Command, each.Weight))];

    /// <summary>The first steps create keyspaces, so that few later steps fail for lack of one.</summary>
    public static Command Choose(int step, Scenario scenario, VirtualRandom random) => (scenario, step) switch
    {
        (_, < 4) => KeyspaceCommands.CreateKeyspaceAsync,
        (Scenario.Updates, _) when random.Chance(50) => random.Pick(Updates),
        (Scenario.Indexes, < IndexCommands.FirstStep) => IndexCommands.PutDocumentAsync,
        (Scenario.Indexes, < IndexCommands.FirstStep + 5) => IndexCommands.CreateIndexAsync,
        (Scenario.Indexes, _) when random.Chance(50) => random.Pick(Indexes),
        (Scenario.Tenants, 4) => TenantCommands.CreateTenantAsync,
        (Scenario.Tenants, _) when random.Chance(50) => random.Pick(Tenants),
        _ => random.Pick(Weighted),
    };
}
