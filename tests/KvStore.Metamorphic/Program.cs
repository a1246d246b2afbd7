using KvStore.Metamorphic;
using KvStore.Metamorphic.Contention;
using KvStore.Metamorphic.Failover;
using KvStore.Metamorphic.WholeStack;

return await Task.Run(() => args switch
{
    ["contention", .. var options] => SeedsCommand.RunAsync("contention", options, ContentionRun.RunAsync),
    ["failover", .. var options] => SeedsCommand.RunAsync("failover", options, FailoverRun.RunAsync),
    ["lock-scope", .. var options] => SeedsCommand.RunAsync("lock-scope", options, LockScopeRun.RunAsync),
    ["stack", .. var options] => StackCommand.RunAsync(options),
    _ => MetamorphicCommand.RunAsync(args),
});
