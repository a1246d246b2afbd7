// Makes the edits of README.md with the .NET SDK. tests/scripts/edits.sh compiles the editing code of each earlier
// release into this program, in a namespace such as KvStore.Client.Release070.
// usage: edits RELEASE
using System.Text.Json;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Edits;

var extensions = args[0] == "current" ? typeof(KvEditExtensions)
    : Type.GetType($"KvStore.Client.Release{args[0].Replace(".", "")}.KvEditExtensions", throwOnError: true)!;
var editMethod = extensions.GetMethods().Single(method =>
    method.Name == "EditAsync" && method.GetParameters()[0].ParameterType == typeof(IKvTransactionContext));

while (Console.ReadLine() is { } line)
{
    var request = JsonSerializer.Deserialize<Request>(line, JsonSerializerOptions.Web)!;
    var transaction = new OneKeyTransaction(request.Stored.GetRawText());

    try
    {
        if (request.IsMutable) await EditAsync<MutablePart>(transaction, record => record.Follow(request.Plan));
        else await EditAsync<FrozenPart>(transaction, record => record.Follow(request.Plan));
        Console.WriteLine(transaction.Value.ToString());
    }
    catch (KvSerializationException refusal)
    {
        Console.WriteLine(JsonSerializer.Serialize(refusal.Message));
    }
}

Task EditAsync<T>(IKvTransactionContext transaction, Func<T, T> edit) => (Task)editMethod.MakeGenericMethod(typeof(T))
    .Invoke(null, [transaction, (KvBytes)"record", edit, CancellationToken.None])!;
