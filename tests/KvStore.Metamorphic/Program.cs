using KvStore.Metamorphic;

return await Task.Run(() => MetamorphicCommand.RunAsync(args, Console.Out, Console.Error));
