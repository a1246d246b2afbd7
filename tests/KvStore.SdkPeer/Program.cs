// Executes the commands of the scenarios in tests/clients with the .NET SDK. The request and reply protocol is defined
// in tests/clients/harness/drivers.py.
using System.Reflection;
using System.Text.Json;
using KvStore.SdkPeer;

var json = new JsonSerializerOptions { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower };
Dictionary<string, object[]> clients = [];
var commandTypes = typeof(Connection).Assembly.GetTypes()
    .Where(type => type.GetConstructor([typeof(Connection)]) is not null).ToList();
while (Console.ReadLine() is { } line)
{
    var request = JsonSerializer.Deserialize<Request>(line, json)!;
    if (!clients.TryGetValue(request.Client, out var commands))
    {
        var connection = new Connection();
        clients[request.Client] = commands =
            [connection, .. commandTypes.Select(type => Activator.CreateInstance(type, connection)!)];
    }
    _ = Task.Run(() => AnswerAsync(commands, request));
}

async Task AnswerAsync(object[] commands, Request request)
{
    object reply;
    try
    {
        reply = new { request.Id, Result = await RunAsync(commands, request) };
    }
    catch (Exception e)
    {
        reply = new { request.Id, Error = ErrorReport.Of(e) };
    }
    Console.WriteLine(JsonSerializer.Serialize(reply, json));
}

// Runs a command by reflection. For example, "get_many" calls the method GetMany or GetManyAsync. The request's options
// are matched to the method's parameters by name.
async Task<object?> RunAsync(object[] commands, Request request)
{
    var (target, method) = commands.SelectMany(each => each.GetType().GetMethods(), (each, member) => (each, member))
        .Single(pair => SnakeCase(pair.member.Name.Replace("Async", "")) == request.Command);
    var arguments = method.GetParameters().Select((parameter, index) =>
        index < request.Args.Length ? request.Args[index].Deserialize(parameter.ParameterType, json)
        : request.Options.Remove(SnakeCase(parameter.Name!), out var option)
            ? option.Deserialize(parameter.ParameterType, json) : parameter.DefaultValue).ToArray();
    if (request.Options.Count > 0) throw new NotSupportedException($"{method.Name} lacks one of the options.");
    var result = method.Invoke(target, BindingFlags.DoNotWrapExceptions, null, arguments, null);
    if (result is not Task task) return result;
    await task;
    return method.ReturnType.GetProperty(nameof(Task<object>.Result))?.GetValue(task);
}

static string SnakeCase(string name) => JsonNamingPolicy.SnakeCaseLower.ConvertName(name);
