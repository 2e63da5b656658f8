using Patroni.Raft.Cli.Doctor;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

public sealed class RedactorTests
{
    [Theory]
    [InlineData("""{"pg_hba": ["host all all all radius radiussecrets=\"\"\"hush\"\",\"\"hush hush\"\"\" radiusports=1812"]}""", "radiusports=1812")]
    [InlineData("""{"pg_hba": ["host all all all ldap ldapbindpasswd=ab'hush ldapport=389"]}""", "ldapport=389")]
    [InlineData("""{"opentelemetry": {"endpoint": "http://hush@collector/hush", "interval": 15}}""", "interval")]
    [InlineData("""{"callbacks": {"on_start": "notify hush"}, "note": "notify hush failed"}""", "failed")]
    [InlineData("""{"walg": {"command": "restore", "s3-access": "hush"}}""", "s3-access")]
    [InlineData("""{"patch": "{\"archive_command\": \"push hush\", \"work_mem\": \"7MB\"}"}""", "7MB")]
    [InlineData("""{"note": "ALTER ROLE a PASSWORD E'it''s hush' was refused"}""", "was refused")]
    [InlineData("""{"stands": {"db1.example.com": {"lsn": "0/3000060"}}, "parameters": {"app.salt": "hush"}}""", "0/3000060")]
    [InlineData("""{"members": {"db-key": {"role": "primary", "tags": {"token": "hush"}}}}""", "primary")]
    [InlineData("""{"wal": {"commits": 2, "end": "0/3000060", "command": "pg_waldump hush"}}""", "0/3000060")]
    public void Secret_is_removed_and_its_surroundings_stay(string json, string kept)
    {
        SettingMap document = SettingJson.ParseObject(json, [])!;
        var redactor = new Redactor();
        redactor.Learn(document);
        string redacted = SettingJson.Write(redactor.Redact(document));
        Assert.DoesNotContain("hush", redacted, StringComparison.Ordinal);
        Assert.Contains(kept, redacted, StringComparison.Ordinal);
    }
}
