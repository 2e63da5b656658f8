using Patroni.Raft.Cli.Backups;
using Patroni.Raft.StateMachine.Configuration;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>What a rebuilt cluster and a copy take over from the backup's dynamic configuration.</summary>
public sealed class InheritedSettingsTests
{
    private static readonly SettingMap Original = SettingJson.ParseObject("""
        {"ttl": 20, "backup": {"repository": "/r#1"}, "slots": {"feed": {"type": "physical"}},
         "postgresql": {"callbacks": {"on_role_change": "move-address"}, "parameters": {"work_mem": "7MB", "archive_command": "push"}}}
        """, [])!;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Only_a_replacement_of_the_original_gets_its_slots_and_callbacks(bool isCopy)
    {
        SettingMap settings = InheritedSettings.Apply(Original, isCopy);
        string? Text(string path) => SettingReader.Text(settings.Find(path));

        Assert.Equal(("20", "7MB", "/bin/true"), (Text("ttl"), Text("postgresql.parameters.work_mem"), Text("postgresql.parameters.archive_command")));
        Assert.Equal((true, isCopy, isCopy), (settings["backup"] is null, settings["slots"] is null, settings.Find("postgresql.callbacks") is null));
        Assert.Contains("postgresql.callbacks", InheritedSettings.Describe(Original, isCopy).ElementAt(isCopy ? 1 : 0));
    }
}
