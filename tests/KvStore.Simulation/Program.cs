using KvStore.Simulation.CommandLine;

return await (args is ["--batch"]
    ? Batch.RunAsync("tools/simulate", SimulateCommand.RunAsync) : SimulateCommand.RunAsync(args));
