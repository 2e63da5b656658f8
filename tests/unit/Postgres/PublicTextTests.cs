using Patroni.Raft.Postgres.Configuration;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class PublicTextTests
{
    [Theory]
    [InlineData("host all all all ldap ldapbindpasswd=hush")]
    [InlineData("host all all all ldap ldapbasedn=a ldapbindpasswd=two hush")]
    [InlineData("host all all all ldap ldapbindpassword=hush")]
    [InlineData("host all all radius radiussecrets=hush")]
    public void Invalid_rule_is_quoted_without_its_secret(string rule)
    {
        string? problem = HbaRules.Parse([rule]).Problem;
        Assert.Contains("host all all", problem);
        Assert.DoesNotContain("hush", problem);
    }

    [Theory]
    [InlineData("FATAL:  command \"echo \"hush\"\" failed", "FATAL:  command \"***\" failed")]
    [InlineData("DETAIL:  The failed archive command was: push hush\nnext", "DETAIL:  The failed archive command was: ***\nnext")]
    public void Server_log_is_quoted_without_commands(string log, string shown) => Assert.Equal(shown, PublicText.OfServerLog(log));

    [Theory]
    [InlineData("restore_command", "***")]
    [InlineData("shared_buffers", "value")]
    public void Only_a_secret_parameter_is_masked(string name, string shown) => Assert.Equal(shown, PublicText.OfParameter(name, "value"));
}
