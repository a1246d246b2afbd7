using KvStore.Metamorphic;
using KvStore.Metamorphic.Contention;
using KvStore.Metamorphic.Failover;
using KvStore.Metamorphic.WholeStack;

return await Task.Run(() => args switch
{
    ["contention", .. var options] =>
        new SeedsCommand("contention", ContentionRun.RunAsync).RunAsync(options, Console.Out, Console.Error),
    ["failover", .. var options] =>
        new SeedsCommand("failover", FailoverRun.RunAsync).RunAsync(options, Console.Out, Console.Error),
    ["lock-scope", .. var options] =>
        new SeedsCommand("lock-scope", LockScopeRun.RunAsync).RunAsync(options, Console.Out, Console.Error),
    ["stack", .. var options] => StackCommand.RunAsync(options, Console.Out, Console.Error),
    _ => MetamorphicCommand.RunAsync(args, Console.Out, Console.Error),
});
