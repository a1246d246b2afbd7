using KvStore.Metamorphic;
using KvStore.Metamorphic.Planting;
using KvStore.Metamorphic.WholeStack;
using KvStore.Metamorphic.WholeStack.ChangeFeeds;
using KvStore.Metamorphic.WholeStack.Doctor;
using KvStore.Metamorphic.WholeStack.Overloads;
using KvStore.Metamorphic.WholeStack.Transactions;

return await Task.Run(() => args switch
{
    ["plants", .. var names] => PlantsCommand.RunAsync(names),
    ["stack", "change-feed", .. var options] => ChangeFeedCommand.RunAsync(options),
    ["stack", "doctor", .. var options] => DoctorCommand.RunAsync(options),
    ["stack", "overload", .. var options] => OverloadCommand.RunAsync(options),
    ["stack", "transactions", .. var options] => TransactionsCommand.RunAsync(options),
    ["stack", .. var options] => StackCommand.RunAsync(options),
    _ => MetamorphicCommand.RunAsync(args),
});
