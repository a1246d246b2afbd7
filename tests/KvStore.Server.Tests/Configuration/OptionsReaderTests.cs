using System.Collections;
using KvStore.Server.Configuration;

namespace KvStore.Server.Tests.Configuration;

public sealed class OptionsReaderTests : IDisposable
{
    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void Without_settings_a_single_node_on_loopback_results()
    {
        var options = KvStoreServerOptionsReader.Read([], new Hashtable());
        Assert.Equal(1ul, options.NodeId);
        Assert.Equal("127.0.0.1:7101", options.ClientAddress);
        Assert.Single(options.ToNodeOptions().Founders);
    }

    [Theory]
    [InlineData("0.0.0.0:7101", "0.0.0.0:7201", true)]
    [InlineData("10.0.0.1:7101", "127.0.0.1:7201", true)]
    [InlineData("10.0.0.1:7101", "10.0.0.1:7201", false)]
    [InlineData("kv1.example:7101", "kv1.example:7201", false)]
    [InlineData("127.0.0.1:7101", "127.0.0.1:7201", false)]
    public void A_lone_node_needs_a_unique_cluster_id_if_other_machines_can_have_its_peer_address(string client,
        string peer, bool isNeeded)
    {
        var options = KvStoreServerOptionsReader.Read(
            [$"--ClientAddress={client}", $"--PeerAddress={peer}", "--Insecure=true"], new Hashtable());

        Assert.Equal(isNeeded, options.ToNodeOptions().NeedsUniqueClusterId);
    }

    [Fact]
    public void The_command_line_wins_over_the_environment_and_that_over_the_file()
    {
        File.WriteAllText(_file, """{ "DataGroups": 2, "ReplicaLoops": 2, "ApplyWorkers": 2 /* a comment */ }""");
        var environment = new Hashtable
        {
            ["KVSTORE_ReplicaLoops"] = "3", ["KVSTORE_ApplyWorkers"] = "3", ["PATH"] = "x",
        };
        var options = KvStoreServerOptionsReader.Read(["--config", _file, "--ApplyWorkers=4"], environment);
        Assert.Equal((2, 3, 4), (options.DataGroups, options.ReplicaLoops, options.ApplyWorkers));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(4, 0)]
    public void Only_an_initial_member_keeps_its_founders_beside_join(int node, int founders)
    {
        string[] arguments =
        [
            $"--NodeId={node}", "--Join=127.0.0.1:7102", "--Founders:0:NodeId=1",
            "--Founders:0:ClientAddress=127.0.0.1:7101", "--Founders:0:PeerAddress=127.0.0.1:7201",
        ];
        Assert.Equal(founders, KvStoreServerOptionsReader.Read(arguments, new Hashtable()).Founders.Count);
    }

    [Fact]
    public void The_sample_configurations_are_valid()
    {
        for (var node = 1; node <= 3; node++)
        {
            var options =
                KvStoreServerOptionsReader.Read(
                    ["--config", Path.Combine(TestPaths.Root, "config", $"node-{node}.json")], new Hashtable());
            Assert.Equal((ulong)node, options.NodeId);
            Assert.Equal(3, options.Founders.Count);
        }
    }

    [Fact]
    public void A_node_that_is_dialled_by_a_name_listens_on_all_addresses()
    {
        string[] named = ["--ClientAddress", "kv1.example:7101", "--PeerAddress", "kv1.example:7201"];
        var options = KvStoreServerOptionsReader.Read([.. named, "--Insecure", "true"], new Hashtable());
        Assert.Equal(System.Net.Sockets.Socket.OSSupportsIPv6 ? "[::]:7101" : "0.0.0.0:7101",
            $"{options.ClientEndPoint}");
        Assert.Equal("kv1.example:7201", options.ToNodeOptions().Founders[0].PeerAddress);
        Assert.Contains("only loopback",
            Assert.Throws<ConfigurationException>(() => KvStoreServerOptionsReader.Read(named, new Hashtable()))
                .Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--ClientAddress", "10.0.0.300:7101",
        "command line: ClientAddress = '10.0.0.300:7101': expected host:port, such as 127.0.0.1:7101")]
    [InlineData("--NodeId", "zero", "command line: NodeId = 'zero': expected a whole number of at least 1")]
    [InlineData("--NodeId", "0", "command line: NodeId = '0': expected a whole number of at least 1")]
    [InlineData("--ClientAddress", "nowhere",
        "command line: ClientAddress = 'nowhere': expected host:port, such as 127.0.0.1:7101")]
    [InlineData("--ClientAddress", "127.0.0.1:70000",
        "command line: ClientAddress = '127.0.0.1:70000': expected host:port, such as 127.0.0.1:7101")]
    [InlineData("--DataGroups", "1000", "command line: DataGroups = '1000': expected a whole number from 1 to 64")]
    [InlineData("--DataGroup", "1", "command line: DataGroup = '1': unknown setting; did you mean DataGroups?")]
    [InlineData("--data-directory", "x",
        "command line: data-directory = 'x': unknown setting; did you mean DataDirectory?")]
    [InlineData("--Frobnicate", "x", "command line: Frobnicate = 'x': unknown setting; --help lists all settings")]
    [InlineData("--DataGroups", "4MiB", "command line: DataGroups = '4MiB': expected a whole number from 1 to 64")]
    [InlineData("--HistorySecondsKept", "1500ms",
        "command line: HistorySecondsKept = '1500ms': expected a whole number of seconds from 1 to 31536000, or one "
        + "with a unit, such as 90s or 10m")]
    [InlineData("--Token", "", "command line: Token = '': expected a non-empty value")]
    [InlineData("--ElectionTimeoutMinMilliseconds", "150",
        "command line: ElectionTimeoutMinMilliseconds = '150': expected at least twice HeartbeatMilliseconds (100)")]
    [InlineData("--PeerListenAddress", "0.0.0.0:7201",
        "command line: PeerListenAddress = '0.0.0.0:7201': without mandatory TLS, a node binds only loopback "
        + "addresses; set Tls = required, or set Insecure = true to accept plain-text connections from the network "
        + "(for the container image, see the upgrade steps of 0.10.0)")]
    [InlineData("--LeaseMebibytesMax", "0",
        "command line: LeaseMebibytesMax = '0': expected a whole number of mebibytes from 1 to 65536, or one with a "
        + "unit, such as 64MiB or 1GiB")]
    [InlineData("--SessionMebibytesMax", "many",
        "command line: SessionMebibytesMax = 'many': expected a whole number of mebibytes from 1 to 65536, or one with "
        + "a unit, such as 64MiB or 1GiB")]
    [InlineData("--Tls", "on", "command line: Tls = 'on': expected off, optional, required")]
    [InlineData("--Tls", "required", "configuration: TlsAuthorityFile: is required when TLS is enabled")]
    [InlineData("--Insecure", "maybe", "command line: Insecure = 'maybe': expected true or false")]
    [InlineData("--ClientAddress", "0.0.0.0:7101",
        "command line: ClientAddress = '0.0.0.0:7101': without mandatory TLS, a node binds only loopback addresses; "
        + "set Tls = required, or set Insecure = true to accept plain-text connections from the network "
        + "(for the container image, see the upgrade steps of 0.10.0)")]
    public void A_wrong_setting_is_refused_in_one_line_that_names_source_key_value_and_what_was_expected(string key,
        string value, string message)
    {
        var e = Assert.Throws<ConfigurationException>(
            () => KvStoreServerOptionsReader.Read([key, value], new Hashtable()));
        Assert.Equal(message, e.Message);
    }

    [Theory]
    [InlineData("--HeartbeatMilliseconds", "200ms", 200)]
    [InlineData("--ElectionTimeoutMaxMilliseconds", "2.5s", 2500)]
    [InlineData("--ElectionTimeoutMaxMilliseconds", "1 m", 60_000)]
    [InlineData("--HistorySecondsKept", "7d", 604_800)]
    [InlineData("--SessionTimeToLiveSeconds", "30000ms", 30)]
    [InlineData("--SessionTimeToLiveSeconds", "90", 90)]
    [InlineData("--TestClockStrobeMilliseconds", "2s", 2000)]
    [InlineData("--RecordMemoryMebibytes", "1.5GiB", 1536)]
    [InlineData("--RecordMemoryMebibytes", "512M", 512)]
    [InlineData("--RecordMemoryMebibytes", "512Mi", 512)]
    [InlineData("--RecordMemoryMebibytes", "512mb", 512)]
    [InlineData("--ValueBytesMax", "64KiB", 65_536)]
    [InlineData("--ValueBytesMax", "100B", 100)]
    [InlineData("--ValueBytesMax", "100", 100)]
    public void A_number_with_a_unit_in_its_name_may_have_one_in_its_value(string key, string value, int expected)
    {
        var options = KvStoreServerOptionsReader.Read([key, value], new Hashtable());
        Assert.Equal(expected, typeof(KvStoreServerOptions).GetProperty(key[2..])!.GetValue(options));
    }

    [Fact]
    public void A_percentage_is_a_fraction() =>
        Assert.Equal(0.1,
            KvStoreServerOptionsReader.Read(["--ClockDriftMaxFraction=10%"], new Hashtable()).ClockDriftMaxFraction);

    [Fact]
    public void What_a_platform_sets_for_a_service_of_that_name_is_no_setting()
    {
        var environment = new Hashtable
        {
            ["KVSTORE_PORT"] = "tcp://10.96.0.7:7101", ["KVSTORE_SERVICE_HOST"] = "10.96.0.7",
            ["KVSTORE_SERVICE_PORT"] = "7101", ["KVSTORE_SERVICE_PORT_CLIENTS"] = "7101",
            ["KVSTORE_PORT_7101_TCP"] = "tcp://10.96.0.7:7101", ["KVSTORE_PORT_7101_TCP_PROTO"] = "tcp",
            ["KVSTORE_PORT_7101_TCP_PORT"] = "7101", ["KVSTORE_PORT_7101_TCP_ADDR"] = "10.96.0.7",
            ["KVSTORE_HEADLESS_PORT"] = "tcp://10.96.0.8:7101", ["KVSTORE_HEADLESS_SERVICE_HOST"] = "10.96.0.8",
            ["KVSTORE_HEADLESS_PORT_7101_TCP_ADDR"] = "10.96.0.8",
            ["KVSTORE_NAME"] = "/web/kvstore", ["KVSTORE_ENV_KVSTORE_DataDirectory"] = "/data",
            ["KVSTORE_NodeId"] = "3",
        };
        Assert.Equal(3ul, KvStoreServerOptionsReader.Read([], environment).NodeId);
    }

    [Theory]
    [InlineData("KVSTORE_PORT", "7101",
        "environment variable KVSTORE_PORT: PORT = '7101': unknown setting; --help lists all settings")]
    [InlineData("KVSTORE_DATA_DIRECTORY", "/data",
        "environment variable KVSTORE_DATA_DIRECTORY: DATA_DIRECTORY = '/data': unknown setting; did you mean "
        + "KVSTORE_DataDirectory?")]
    [InlineData("KVSTORE_SERVICE", "x",
        "environment variable KVSTORE_SERVICE: SERVICE = 'x': unknown setting; --help lists all settings")]
    public void A_variable_that_is_no_setting_and_no_platforms_is_refused(string name, string value, string message) =>
        Assert.Equal(message,
            Assert.Throws<ConfigurationException>(
                () => KvStoreServerOptionsReader.Read([], new Hashtable { [name] = value })).Message);

    [Fact]
    public void An_empty_variable_counts_as_not_set() =>
        Assert.Equal("kvstore",
            KvStoreServerOptionsReader.Read([],
                new Hashtable { ["KVSTORE_Token"] = "", ["KVSTORE_CONFIG"] = "" }).Token);

    [Fact]
    public void A_key_that_stands_twice_in_one_source_is_told_with_both_values()
    {
        File.WriteAllText(_file,
            """{ "DataGroups": 2, "datagroups": 3, "Founders": [ { "NodeId": 7 } ], "Founders": [] }""");
        var environment = new Hashtable { ["KVSTORE_ApplyWorkers"] = "3", ["KVSTORE_APPLYWORKERS"] = "4" };
        var options =
            KvStoreServerOptionsReader.Read(
                ["--config", _file, "--ReplicaLoops=4", "--ReplicaLoops", "5", "--ApplyWorkers", "6"], environment);
        Assert.Equal((3, 0, 5, 6),
            (options.DataGroups, options.Founders.Count, options.ReplicaLoops, options.ApplyWorkers));
        Assert.Equal(
        [
            $"{_file}: DataGroups is given twice, '2' and '3': the second one is used",
            $$"""{{_file}}: Founders is given twice, '[ { "NodeId": 7 } ]' and '[]': the second one is used""",
            "environment: ApplyWorkers is given twice, '4' and '3': the second one is used",
            "command line: ReplicaLoops is given twice, '4' and '5': the second one is used",
        ], options.Warnings);
    }

    [Fact]
    public void A_secret_that_is_given_twice_is_not_shown()
    {
        File.WriteAllText(_file, """{ "Token": "secret-1", "token": "secret-2" }""");
        var environment = new Hashtable { ["KVSTORE_OtlpHeaders"] = "a=secret", ["KVSTORE_OTLPHEADERS"] = "b=secret" };
        var options = KvStoreServerOptionsReader.Read(
            [
                "--config", _file, "--TOKEN=secret-3", "--TOKEN=secret-4",
                "--OtlpEndpoint=http://ann:secret@localhost:4317", "--OtlpEndpoint=http://localhost:4317",
            ], environment);
        Assert.Equal(4, options.Warnings.Count);
        Assert.All(options.Warnings, warning => Assert.DoesNotContain("secret", warning, StringComparison.Ordinal));
    }

    [Fact]
    public void The_tables_of_sessions_and_leases_have_limits()
    {
        var options =
            KvStoreServerOptionsReader.Read(["--SessionMebibytesMax", "3", "--LeaseMebibytesMax=5"], new Hashtable());
        Assert.Equal((3L << 20, 5), (options.ToNodeOptions().SessionBytesMax, options.LeaseMebibytesMax));
    }

    [Fact]
    public void Insecure_lets_a_node_bind_beyond_loopback() =>
        Assert.Equal("0.0.0.0:7101",
            KvStoreServerOptionsReader.Read(["--ClientAddress", "0.0.0.0:7101", "--Insecure", "true"],
                new Hashtable()).ClientAddress);

    [Fact]
    public void One_file_serves_all_founders()
    {
        File.WriteAllText(_file, """
            { "Founders": [ { "NodeId": 1, "ClientAddress": "127.0.0.1:1", "PeerAddress": "127.0.0.1:2" }, { "NodeId": 2, "ClientAddress": "127.0.0.1:3", "PeerAddress": "127.0.0.1:4" } ] }
            """);
        var options = KvStoreServerOptionsReader.Read(["--config", _file], new Hashtable { ["KVSTORE_NodeId"] = "2" });
        Assert.Equal(("127.0.0.1:3", "127.0.0.1:4"), (options.ClientAddress, options.PeerAddress));
        // The container image sets these variables. The node must listen on these wildcard addresses, but still
        // advertise the addresses from its entry in Founders.
        var environment = new Hashtable
        {
            ["KVSTORE_ClientAddress"] = "0.0.0.0:7101", ["KVSTORE_PeerAddress"] = "0.0.0.0:7201",
            ["KVSTORE_Insecure"] = "true",
        };
        options = KvStoreServerOptionsReader.Read(["--config", _file], environment);
        Assert.Equal(("127.0.0.1:1", "127.0.0.1:2"), (options.ClientAddress, options.PeerAddress));
        Assert.Equal(("0.0.0.0:7101", "0.0.0.0:7201"), ($"{options.ClientEndPoint}", $"{options.PeerEndPoint}"));
    }

    [Fact]
    public void Where_a_node_listens_for_clients_is_where_they_dial_it_unless_told()
    {
        Assert.Equal("127.0.0.2:7101",
            KvStoreServerOptionsReader.Read(["--ClientListenAddress=127.0.0.2:7101"], new Hashtable()).ClientAddress);
        Assert.Equal("127.0.0.3:7101",
            KvStoreServerOptionsReader.Read(["--ClientListenAddress=127.0.0.2:7101", "--ClientAddress=127.0.0.3:7101"],
                new Hashtable()).ClientAddress);
    }

    [Fact]
    public void A_file_that_is_no_JSON_is_named()
    {
        File.WriteAllText(_file, "{ NodeId: 1 }");
        var e = Assert.Throws<ConfigurationException>(
            () => KvStoreServerOptionsReader.Read(["--config", _file], new Hashtable()));
        Assert.StartsWith($"{_file}: (file): is not valid JSON", e.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_missing_file_is_named()
    {
        var e = Assert.Throws<ConfigurationException>(
            () => KvStoreServerOptionsReader.Read(["--config", "/no/such/file"], new Hashtable()));
        Assert.StartsWith("/no/such/file: (file): cannot be read", e.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        """{ "NodeId": 9, "Founders": [ { "NodeId": 1, "ClientAddress": "127.0.0.1:1", "PeerAddress": "127.0.0.1:2" } ] }""", "expected this node (9) in the list")]
    [InlineData("""{ "Founders": [ { "NodeId": 1, "ClientAddress": "127.0.0.1:1" } ] }""",
        "Founders:0:PeerAddress: is missing")]
    [InlineData(
        """{ "ClientAddress": "127.0.0.1:7101", "Founders": [ { "NodeId": 1, "ClientAddress": "127.0.0.1:1", "PeerAddress": "127.0.0.1:7201" } ] }""", "differs from this node's address in Founders (127.0.0.1:1)")]
    [InlineData(
        """{ "Founders": [ { "NodeId": 1, "ClientAddress": "127.0.0.1:7101", "PeerAddress": "127.0.0.1:7201" }, { "NodeId": 1, "ClientAddress": "127.0.0.1:5", "PeerAddress": "127.0.0.1:6" } ] }""", "node 1 is listed twice")]
    public void A_list_of_founders_that_does_not_fit_is_refused(string json, string expected)
    {
        File.WriteAllText(_file, json);
        var e = Assert.Throws<ConfigurationException>(
            () => KvStoreServerOptionsReader.Read(["--config", _file], new Hashtable()));
        Assert.Contains(expected, e.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', e.Message);
    }
}
