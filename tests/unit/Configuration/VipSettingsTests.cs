using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Linux.Addresses;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>The section <c>vip</c>.</summary>
public sealed class VipSettingsTests : IDisposable
{
    private readonly ConfigurationFixture files = new();

    public void Dispose() => files.Dispose();

    private ConfigurationResult Load(string section) => files.Load($"{ConfigurationFixture.Minimal}vip: {{{section}}}\n");

    [Fact]
    public void It_is_read()
    {
        ConfigurationResult read = Load("addresses: [10.0.0.100/24, '2001:db8::100/64'], interface: eth0");
        Assert.Empty(read.Problems);
        AddressList list = read.Configuration!.Vip;
        Assert.Equal(("eth0", "10.0.0.100/24 2001:db8::100/64"), (list.Interface, string.Join(' ', list.Addresses)));
        Assert.Empty(files.Load(ConfigurationFixture.Minimal).Configuration!.Vip.Addresses);
    }

    [Theory]
    [InlineData("addresses: 10.0.0.100", "vip.interface")]
    [InlineData("interface: eth0", "vip.addresses")]
    [InlineData("addresses: [], interface: eth0", "vip.addresses")]
    [InlineData("addresses: db.example.com, interface: eth0", "vip.addresses")]
    public void What_cannot_work_is_refused(string section, string path) => Assert.Equal(path, Assert.Single(Load(section).Problems).Path);

    /// <summary>A guard would take it away from every node that is not primary.</summary>
    [Fact]
    public void An_address_of_the_node_itself_is_refused()
    {
        ConfigurationResult read = files.Load($"{ConfigurationFixture.Minimal.Replace("127.0.0.1", "10.0.0.7", StringComparison.Ordinal)}vip: {{addresses: 10.0.0.7/24, interface: eth0}}\n");
        Assert.Contains(read.Problems, static problem => problem.Path == "vip.addresses" && problem.Message.Contains("own address", StringComparison.Ordinal));
    }
}
