using KvStore.Metamorphic;
using KvStore.Metamorphic.Contention;

return await Task.Run(() => args is ["contention", .. var options]
    ? ContentionCommand.RunAsync(options, Console.Out, Console.Error)
    : MetamorphicCommand.RunAsync(args, Console.Out, Console.Error));
