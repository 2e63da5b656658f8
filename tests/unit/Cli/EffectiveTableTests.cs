using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.Cli.Output;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

public sealed class EffectiveTableTests
{
    public static TheoryData<string, int> Values => new()
    {
        { string.Join(' ', Enumerable.Repeat("host all all  10.0.0.0/8 scram-sha-256", 17)), EffectiveTable.DefaultWidth },
        { string.Join(',', Enumerable.Range(1, 200)), 120 },
        { "/" + new string('x', 600), 100 },
        { "", 100 },
    };

    [Theory]
    [MemberData(nameof(Values))]
    public void Long_value_fits_the_width_and_loses_no_character(string value, int width)
    {
        EffectiveSetting setting = new("postgresql.parameters.archive_command", value, SettingOrigin.Dynamic,
            "parameters_primary, not written to postgresql.conf");

        string[] lines = EffectiveTable.Draw("node1", [setting], width).Split('\n');

        Assert.All(lines, line => Assert.InRange(line.Length, 1, width));
        string Column(int number) => string.Concat(lines[3..^1].Select(line => line.Split('|')[number][1..].TrimEnd()));
        Assert.Equal((setting.Path, value, $"dynamic ({setting.Note})"), (Column(1), Column(2), Column(3)));
    }
}
