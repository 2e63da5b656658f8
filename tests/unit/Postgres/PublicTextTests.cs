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
    [InlineData("host all all all ldap ldapurl=ldap://a:hush@b hush")]
    public void Invalid_rule_is_quoted_without_its_secret(string rule)
    {
        string? problem = HbaRules.Parse([rule]).Problem;
        Assert.Contains("host all all", problem);
        Assert.DoesNotContain("hush", problem);
    }

    [Theory]
    [InlineData("FATAL:  command \"echo \"hush\"\" failed", "FATAL:  command \"***\" failed")]
    [InlineData("DETAIL:  The failed archive command was: push hush\nnext", "DETAIL:  The failed archive command was: ***\nnext")]
    [InlineData("FATAL:  invalid value for parameter \"app.a\": \"hush\"", "FATAL:  invalid value for parameter \"app.a\": \"<masked>\"")]
    public void Server_log_is_quoted_without_commands(string log, string shown) => Assert.Equal(shown, PublicText.OfServerLog(log));

    [Fact]
    public void Obstacle_of_a_start_is_named_without_free_text() =>
        Assert.Equal("app.a = '<masked>', jit = 'on'", $"{new StartObstacle("app.a", "hush")}, {new StartObstacle("jit", "on")}");
}
