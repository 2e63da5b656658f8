using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary>Addresses as people write them: read as they are meant, or refused; never as another address.</summary>
public sealed class EndpointTests
{
    [Theory]
    [InlineData("127.0.0.1:5432", "127.0.0.1", 5432)]
    [InlineData(" db1 ", "db1", null)]
    [InlineData("127.0.0.1,[::1]:5432", "127.0.0.1,::1", 5432)]
    [InlineData("127.0.0.1, [::1] , db1:5432", "127.0.0.1,::1,db1", 5432)]
    [InlineData("[fe80::1%eth0]", "fe80::1%eth0", null)]
    [InlineData("fe80::1", "fe80::1", null)]
    [InlineData("::", "::", null)]
    [InlineData("::ffff:10.0.0.1", "::ffff:10.0.0.1", null)]
    [InlineData("0:0:0:0:0:0:0:0:5400", "0:0:0:0:0:0:0:0", 5400)]
    [InlineData("127.0.0.1, ::1:15432", "127.0.0.1,::1", 15432)]
    [InlineData(":8008", "*", 8008)]
    [InlineData("*:8008", "*", 8008)]
    public void Read(string text, string host, int? port)
    {
        Assert.True(Endpoint.TryParse(text, out string hosts, out int? read, out string? problem), problem);
        Assert.Equal((host, port), (hosts, read));
    }

    [Theory]
    [InlineData("::1:5432", "[::1]:5432")]
    [InlineData("127.0.0.1, ::1:5432", "[::1]:5432")]
    [InlineData("2001:db8::1:10", "[2001:db8::1]:10")]
    [InlineData("10.0.0.1:5432,10.0.0.2:5432", "write the port once")]
    [InlineData("*,10.0.0.1:5432", "cannot be combined")]
    [InlineData("5432", "'*:5432'")]
    public void Refused_with_what_to_write(string text, string hint)
    {
        Assert.False(Endpoint.TryParse(text, out _, out _, out string? problem));
        Assert.Contains(hint, problem);
    }

    [Theory]
    [InlineData("")]
    [InlineData("a b:1")]
    [InlineData("a,,b:1")]
    [InlineData("127.0.0.1,:5432x")]
    [InlineData("[::1")]
    [InlineData("[::1]5432")]
    [InlineData("[db1]:5432")]
    [InlineData("1:2:3")]
    [InlineData("::1::2")]
    [InlineData("12345::1")]
    [InlineData("http://db1:8008")]
    [InlineData("db1:0")]
    [InlineData("db1:65536")]
    public void No_address(string text) => Assert.False(Endpoint.TryParse(text, out _, out _));
}
