using System.Reflection;
using System.Runtime.CompilerServices;

namespace KvStore.Client.Tests;

/// <summary>Rules for the public API that the analyzer of the PublicAPI files does not check.</summary>
public sealed class PublicApiTests
{
    private static readonly Type[] Types = typeof(KvClient).Assembly.GetExportedTypes();

    [Fact]
    public void The_public_API_names_only_types_of_NET_and_its_own()
    {
        foreach (var type in Types)
        {
            foreach (var member in type.GetMembers(
                BindingFlags.Public | BindingFlags.Instance | BindingFlags.Static | BindingFlags.DeclaredOnly))
            {
                Assert.DoesNotContain("Grpc", member.ToString(), StringComparison.Ordinal);
                Assert.DoesNotContain("Protobuf", member.ToString(), StringComparison.Ordinal);
                Assert.DoesNotContain("Protocol", member.ToString(), StringComparison.Ordinal);
            }
        }
    }

    /// <summary>
    /// A new interface member without a default implementation would break the build of every application that
    /// implements the interface.
    /// </summary>
    [Fact]
    public void New_members_of_released_interfaces_have_default_implementations()
    {
        var shipped = File.ReadAllLines(ShippedFile());
        var released = Types.Where(type => type.IsInterface && shipped.Contains(type.FullName)).ToList();
        Assert.Contains(typeof(IKvClient), released);
        var added = from type in released
                    from method in type.GetMethods()
                    where method.IsAbstract
                    group method by $"{type.FullName}.{PrefixOf(method)}" into overloads
                    where overloads.Count()
                        > shipped.Count(line => line.StartsWith(overloads.Key, StringComparison.Ordinal))
                    select overloads.Key;
        Assert.Empty(added);
    }

    /// <summary>The API files list a method as <c>Name(…)</c> and a getter as <c>Name.get</c>.</summary>
    private static string PrefixOf(MethodInfo method) =>
        method.IsSpecialName && method.Name.Split('_', 2) is [var accessor, var property]
            ? $"{property}.{accessor} " : method.Name + (method.IsGenericMethod ? '<' : '(');

    private static string ShippedFile([CallerFilePath] string source = "") =>
        Path.Combine(Path.GetDirectoryName(source)!, "..", "..", "src", "KvStore.Client", "PublicAPI.Shipped.txt");
}
