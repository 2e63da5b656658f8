using Patroni.Raft.Cli;
using Patroni.Raft.Cli.Backups;
using Xunit;

namespace Patroni.Raft.UnitTests.Cli;

/// <summary>The file of <c>--options-file</c>. A vertical bar stands for the end of a line.</summary>
public sealed class ToolOptionsTests
{
    [Theory]
    [InlineData("process-max = \"2\" # two cores|compress-type='zst' ; fast", "compress-type=zst|process-max=2|repo1-path=/r|")]
    [InlineData("[global] # all|repo1-path=/r/|repo1-type=posix|[main]|pg1-path=/data|delta=y", "delta=y|repo1-path=/r|")]
    [InlineData("[global:backup]|process-max=8|[global]|process-max=2", "process-max=2|repo1-path=/r|[global:backup]|process-max=8|")]
    [InlineData("repo1-cipher-pass=\"a\" #b", "repo1-cipher-pass=\"a\" #b|repo1-cipher-type=aes-256-cbc|repo1-path=/r|")]
    [InlineData("[main]|process-max=3|[global]|process-max=2|exclude=a|exclude=b", "exclude=a|exclude=b|process-max=3|repo1-path=/r|")]
    public void File_becomes_the_shared_options(string file, string expected) => Assert.Equal(expected, Read(file).Text.Replace('\n', '|'));

    [Theory]
    [InlineData("[global:bakup]", "Line 1")]
    [InlineData("[one]|[two]", "Line 2")]
    [InlineData("[global:backup]|repo1-cipher-pass=hidden", "Line 2")]
    [InlineData("process-max=1|process-max=2", "Line 2")]
    [InlineData("process-max= # none", "Line 1")]
    [InlineData("pg1-host=other", "pg1-host")]
    [InlineData("repo1-path=/other", "repo1-path")]
    [InlineData("repo1-type=s3", "repo1-type")]
    [InlineData("repo1-retention-full=0", "repo1-retention-full")]
    public void Mistake_is_named_without_the_value(string file, string place)
    {
        string message = Assert.Throws<CliException>(() => Read(file)).Message;

        Assert.Contains(place, message);
        Assert.DoesNotContain("hidden", message);
    }

    [Fact]
    public void Database_filters_are_dropped_and_named()
    {
        var options = new ToolOptions();
        options.AddFile(["[global:restore]", "db-exclude=app", "db-exclude=logs"]);
        options.Add("db-include=shop", "--option");

        Assert.Equal(["db-exclude", "db-include"], options.DatabaseFilters);
        Assert.Empty(options.ToChoice("/r").Text);
    }

    [Fact]
    public void Retention_becomes_a_setting()
    {
        Assert.True(Read("repo1-retention-full=4") is { Retention: 4, RetentionDays: null, Text: "repo1-path=/r\n" });
        Assert.True(Read("repo1-retention-full=30|repo1-retention-full-type=time") is { Retention: null, RetentionDays: 30 });
    }

    [Theory]
    [InlineData("azure", "repo1-azure-container=b\nrepo1-path=/r\nrepo1-type=azure\n")]
    [InlineData("gcs", "repo1-gcs-bucket=b\nrepo1-path=/r\nrepo1-type=gcs\n")]
    public void Location_becomes_the_options_of_its_type(string type, string expected) => Assert.Equal(expected, Read("", type).Text);

    private static RepositoryChoice Read(string file, string? type = null)
    {
        var options = new ToolOptions();
        options.AddFile(file.Split('|'));
        options.SetLocation(type, "b", "/r", "--repo");
        return options.ToChoice("/r");
    }
}
