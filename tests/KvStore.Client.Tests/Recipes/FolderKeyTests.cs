using KvStore.Client.Internal.Recipes;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Tests.Recipes;

/// <summary>
/// Tests that the configuration provider ignores keys that end with '/'. Some tools create such a key for each folder.
/// </summary>
public sealed class FolderKeyTests
{
    [Fact]
    public void A_folder_is_no_setting()
    {
        var settings =
            KvConfigurationProvider.SettingsOf("cfg/app/",
                [Entry("cfg/app/", ""), Entry("cfg/app/List/", ""), Entry("cfg/app/List/0", "a"),
                    Entry("cfg/app/List/1", "b")]);
        var configuration = new ConfigurationBuilder().AddInMemoryCollection(settings).Build();
        Assert.Equal(["a", "b"], configuration.GetSection("List").GetChildren().Select(child => child.Value));
    }

    [Fact]
    public void A_folder_is_no_instance_of_a_service() =>
        Assert.Equal(["one"],
            KvServiceRegistry.Sorted("billing", "services/billing/",
                new()
                {
                    ["services/billing/"] = Entry("services/billing/", ""),
                    ["services/billing/one"] = Entry("services/billing/one", "serving x"),
                }).Select(instance => instance.Instance));

    private static KvEntry Entry(string key, string value) => new(key, value, 1, 1, 1, default);
}
