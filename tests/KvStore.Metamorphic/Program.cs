using KvStore.Metamorphic;
using KvStore.Metamorphic.WholeStack;

return await Task.Run(() =>
    args is ["stack", .. var options] ? StackCommand.RunAsync(options) : MetamorphicCommand.RunAsync(args));
