using System.Text;
using Patroni.Raft.Agent.Configuration;
using Patroni.Raft.StateMachine.Configuration;
using Patroni.Raft.UnitTests.Cli;
using Xunit;
using static Patroni.Raft.UnitTests.Configuration.ConfigurationFixture;

namespace Patroni.Raft.UnitTests.Configuration;

/// <summary><c>password_file</c> and the other keys that name the file of a secret.</summary>
public sealed class SecretFileTests : IDisposable
{
    private const string Secret = "Grüße: #1 'long' enough ", Key = "raft.password_file";
    private static readonly Dictionary<string, string> NoVariables = [];
    private readonly ConfigurationFixture fixture = new();

    public void Dispose() => fixture.Dispose();

    [Theory]
    [InlineData("utf-8", "", false)]
    [InlineData("utf-8", "\n", false)]
    [InlineData("utf-8", "\n\n", false)]
    [InlineData("utf-8", "\r\n", true)]
    [InlineData("utf-16", "\r\n", true)]
    public void Line_ends_and_a_byte_order_mark_are_no_part_of_the_secret(string name, string end, bool hasMark)
    {
        Encoding encoding = Encoding.GetEncoding(name);
        File.WriteAllBytes(At("secret"), [.. hasMark ? encoding.Preamble : [], .. encoding.GetBytes(Secret + end)]);
        Assert.Equal(Secret, fixture.Load(Minimal, set: [$"{Key}=secret"]).Configuration!.Raft.Password);
    }

    [Theory]
    [InlineData("missing", "No such file")]
    [InlineData("dangling link", "No such file")]
    [InlineData("empty", "is empty")]
    [InlineData("blank", "is empty")]
    [InlineData("two lines", "several lines")]
    [InlineData("binary", "not valid UTF-8")]
    [InlineData("huge", "larger than 16 KiB")]
    [InlineData("directory", "not a regular file")]
    [InlineData("pipe", "not a regular file")]
    [InlineData("unreadable", "Permission denied")]
    public void Unusable_file_is_one_problem_that_names_the_key_and_the_file(string kind, string cause)
    {
        string path = At("secret");
        switch (kind)
        {
            case "dangling link": File.CreateSymbolicLink(path, "nowhere"); break;
            case "empty": File.WriteAllText(path, ""); break;
            case "blank": File.WriteAllText(path, " \r\n"); break;
            case "two lines": File.WriteAllText(path, "hunter2\nhunter2\n"); break;
            case "binary": File.WriteAllBytes(path, [.. "hunter2"u8, 0xff]); break;
            case "huge": using (FileStream file = File.Create(path)) file.SetLength(1L << 32); break;
            case "directory": Directory.CreateDirectory(path); break;
            case "pipe": System.Diagnostics.Process.Start("mkfifo", [path]).WaitForExit(); break;
            case "unreadable":
                // Root reads every file.
                if (Environment.IsPrivilegedProcess) return;
                File.WriteAllText(path, "hunter2");
                File.SetUnixFileMode(path, UnixFileMode.None);
                break;
        }

        ConfigurationProblem problem = Assert.Single(fixture.Load(Minimal, set: ["restapi.authentication={username: a, password_file: secret}"]).Problems);
        Assert.Equal("restapi.authentication.password_file", problem.Path);
        Assert.StartsWith(path, problem.Message);
        Assert.Contains(cause, problem.Message);
        Assert.DoesNotContain("hunter2", problem.ToString());
    }

    [Fact]
    public void Password_and_its_file_conflict_also_across_sources()
    {
        ConfigurationResult read = fixture.Load(Minimal, environment: ("PATRONI_SUPERUSER_PASSWORD_FILE", fixture.Write(Secret, "secret")));
        ConfigurationProblem problem = Assert.Single(read.Problems);
        Assert.Equal(("postgresql.authentication.superuser.password_file", ConfigurationProblemKind.Conflict), (problem.Path, problem.Kind));
    }

    [Fact]
    public void Every_secret_can_come_from_a_file_and_is_never_shown()
    {
        string[] secrets = [.. LocalConfigurationSchema.Root.Walk()
            .Where(static key => key.Setting.Type == SettingType.Secret && !key.Path.StartsWith("bootstrap.", StringComparison.Ordinal))
            .Select(static key => key.Path)];
        string[] others =
        [
            "restapi.authentication.username=a", "ctl.authentication.username=a", "postgresql.authentication.rewind.username=a",
            "pooler={hosts: [h], username: a}", $"opentelemetry.header_files.X-Api-Key={fixture.Write("hunter2 header", "header")}",
        ];
        NodeConfiguration node = fixture.Load(Minimal.Replace(", password: a", "").Replace(", password: b", ""),
            set: [.. others, .. secrets.Select(path => $"{path}_file={fixture.Write("hunter2 " + path, path)}")]).Configuration!;

        Assert.All(secrets, path => Assert.Equal("hunter2 " + path, SettingReader.Text(node.Document.Find(path))));
        Assert.Equal("hunter2 header", node.OpenTelemetry.Headers["X-Api-Key"]);
        Assert.Equal("hunter2 pooler.password", node.Pooler!.User.Password);
        Assert.Equal(["sslpassword"], node.Postgresql!.Replication.Options.Keys);
        SettingMap masked = MaskedDocument.Of(node.Document);
        Assert.DoesNotContain("hunter2", SettingJson.Write(masked));
        Assert.Equal((At("raft.password"), null), (SettingReader.Text(masked.Find(Key)), masked.Find("raft.password")));
        Assert.DoesNotContain(EffectiveSettings.List(node, DynamicConfiguration.Default), static line => line.Value.Contains("hunter2"));
        Assert.All(secrets.Where(EnvironmentVariables.Known.ContainsValue), static path => Assert.Contains(path + "_file", EnvironmentVariables.Known.Values));
    }

    [Fact]
    public void Relative_path_starts_at_the_configuration_file_for_the_agent_and_the_command_line()
    {
        fixture.Write(Secret, "secret");
        string path = fixture.Write(WithRaft("password_file: secret"));
        Assert.Equal(Secret, ConfigurationLoader.Load(new() { Path = path, BaseDirectory = "/" }).Configuration!.Raft.Password);
        Assert.Equal(Secret, ClientConfiguration.Load(path, NoVariables, "/").Configuration!.RaftPassword);
    }

    [Theory]
    [InlineData("$CREDENTIALS_DIRECTORY/secret")]
    [InlineData("${CREDENTIALS_DIRECTORY}/secret")]
    public void Systemd_credential_needs_its_variable(string path)
    {
        fixture.Write(Secret, "secret");
        string text = WithRaft($"password_file: {path}");
        Assert.Equal(Secret, fixture.Load(text, environment: ("CREDENTIALS_DIRECTORY", fixture.Directory)).Configuration!.Raft.Password);
        Assert.Contains("LoadCredential", Assert.Single(fixture.Load(text).Problems).Message);
    }

    [Fact]
    public void Witness_and_command_line_read_only_the_files_that_they_use()
    {
        string text = Minimal.Replace("password: a", "password_file: missing");
        Assert.Empty(fixture.Load(text, witness: true).Problems);
        Assert.Null(ClientConfiguration.Load(fixture.Write(text), NoVariables, "/").Configuration!.PasswordProblem);
    }

    [Fact]
    public async Task Command_line_reports_an_unusable_file_only_when_a_node_wants_the_password()
    {
        await using FakeApi api = await FakeApi.StartAsync();
        api.Answers["POST /reload"] = (401, "not authenticated");
        string path = fixture.Write("ctl: {authentication: {username: admin, password_file: missing}}");
        (int code, _, string error) = await api.RunAsync($"-c {path} list");
        Assert.Equal((0, ""), (code, error));
        (code, string output, error) = await api.RunAsync($"-c {path} reload lab --force");
        Assert.Equal(1, code);
        Assert.Contains(At("missing"), output + error);
    }

    [Theory]
    [InlineData("password=hunter2")]
    [InlineData("password_file=secret")]
    [InlineData("second_password=hunter2")]
    public void Secret_stays_out_of_the_dynamic_configuration(string setting)
    {
        fixture.Write("hunter2", "secret");
        ConfigurationResult result = fixture.Load(Minimal, set: [$"bootstrap.dcs.postgresql.authentication.superuser.{setting}"]);
        Assert.Equal("bootstrap.dcs.postgresql.authentication", Assert.Single(result.Warnings).Path);
        Assert.DoesNotContain("hunter2", result.Configuration!.Bootstrap.DynamicJson + string.Concat(result.Notices));
    }

    [Fact]
    public void Reload_follows_the_links_of_a_Kubernetes_volume_and_keeps_the_secret_when_the_file_is_unusable()
    {
        Publish("..1", "the first long password");
        File.CreateSymbolicLink(At("secret"), "..data/secret");
        var request = new ConfigurationRequest { Path = fixture.Write(WithRaft("password_file: secret")) };
        var store = new ConfigurationStore(request, ConfigurationLoader.Load(request).Configuration!);

        Publish("..2", Secret);
        Assert.Empty(store.Reload().Notices);
        Assert.Equal(Secret, store.Current.Raft.Password);

        Publish("..3", "");
        Assert.Equal(Key, Assert.Single(store.Reload().Problems).Path);
        Assert.Equal(Secret, store.Current.Raft.Password);

        void Publish(string version, string secret)
        {
            Directory.CreateDirectory(At(version));
            fixture.Write(secret, $"{version}/secret");
            File.Delete(At("..data"));
            File.CreateSymbolicLink(At("..data"), version);
        }
    }

    private static string WithRaft(string line) => Minimal.Replace("  data_dir: raft\n", $"  data_dir: raft\n  {line}\n");

    private string At(string name) => Path.Combine(fixture.Directory, name);
}
