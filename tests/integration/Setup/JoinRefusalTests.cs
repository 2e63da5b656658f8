using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Patroni.Raft.Raft.Security;
using Xunit;

namespace Patroni.Raft.IntegrationTests.Setup;

/// <summary>What <c>init</c> and <c>join</c> refuse, what they reveal, and how they go on after an interruption.</summary>
public sealed class JoinRefusalTests
{
    [Fact]
    public Task Unfit_machine_is_told_the_cause_and_keeps_the_token_and_its_data() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await cluster.InitAsync(first);
        string token = await cluster.TokenAsync(first, "--uses", "1");
        string[] join = ["join", token, .. second.Options];

        await cluster.RefusedAsync("is not a token file", "token", "-c", first.File, "--token-file", first.File);
        await cluster.RefusedAsync("mistyped", ["join", token[..^5], .. second.Options]);
        await cluster.RefusedAsync("does not know this token", ["join", (JoinToken.Parse(token)! with { Secret = JoinToken.NewSecret() }).Format(), .. second.Options]);
        await cluster.RefusedAsync("does not belong to this cluster",
            ["join", (JoinToken.Parse(token)! with { Fingerprint = JoinToken.NewSecret() }).Format(), .. second.Options]);
        await cluster.RefusedAsync("--replace", ["join", token, .. second.Options.Select(word => word == "n2" ? "n1" : word)]);

        string programs = Directory.CreateDirectory(Path.Combine(cluster.Root, "old")).FullName;
        await Shell.MustAsync("sh", "-c", "printf '#!/bin/sh\\necho \"postgres (PostgreSQL) 12.9\"\\n' >\"$0\" && chmod +x \"$0\"", $"{programs}/postgres");
        await cluster.RefusedAsync("but this is PostgreSQL 12.9", [.. join[..^1], programs]);

        using (var occupant = new TcpListener(IPAddress.Loopback, second.RaftPort))
        {
            occupant.Start();
            await cluster.RefusedAsync($"cannot listen on the Raft port 127.0.0.1:{second.RaftPort}", join);
        }

        await first.SqlAsync("UPDATE pg_extension SET extname = 'postgis'; UPDATE pg_database SET datcollate = 'xx_XX.UTF-8' WHERE datname = 'template0'");
        await cluster.RefusedAsync("checks failed: extensions, locales.", join);
        await cluster.RefusedAsync("postgis (used in the database postgres)", "doctor", "-c", first.File);
        await first.SqlAsync("UPDATE pg_extension SET extname = 'plpgsql'; UPDATE pg_database SET datcollate = 'C' WHERE datname = 'template0'");

        // The member advertises a PostgreSQL port that nothing listens on.
        string original = await File.ReadAllTextAsync(first.File);
        int closed = Ports.Free();
        await File.WriteAllTextAsync(first.File, original.Replace($"connect_address: 127.0.0.1:{first.Port}", $"connect_address: 127.0.0.1:{closed}"));
        await cluster.MustAsync("reload", "main", "-c", first.File, "--force");
        await Wait.UntilAsync("the new address", async () => (await first.GetAsync("/cluster")).Body.Contains($"{closed}", StringComparison.Ordinal));
        await cluster.RefusedAsync($"n2: cannot connect to the PostgreSQL port of n1, 127.0.0.1:{closed}", join);

        string precious = Path.Combine(Directory.CreateDirectory(second.Data).FullName, "precious");
        await File.WriteAllTextAsync(precious, "data");
        await cluster.RefusedAsync("is not a copy of this cluster's data", join);
        await cluster.RefusedAsync("is not empty", ["init", "other", .. second.Options]);
        Printed redirected = await Product.RunProgramAsync(cluster.Root, "env",
            [$"PATRONI_POSTGRESQL_DATA_DIR={second.Data}", .. Product.Executable, "init", "other", "--no-start", .. cluster["n5"].Options]);
        Assert.Contains("PATRONI_POSTGRESQL_DATA_DIR would override", redirected.Error, StringComparison.Ordinal);
        Assert.Equal([precious], Directory.GetFiles(cluster.Root, "*", SearchOption.AllDirectories).Where(path => path.Contains("/n2", StringComparison.Ordinal)));

        File.Delete(precious);
        Directory.CreateDirectory(Path.Combine(second.RaftDirectory, "lost+found"));
        await cluster.MustAsync([.. join, "--ignore", "ports", "--no-start"]);
        string brief = await cluster.TokenAsync(first, "--ttl", "1s");
        await Wait.UntilAsync("the token to expire", async () =>
            (await cluster.TryAsync(["join", brief, .. cluster["n3"].Options])).Error.Contains("expired", StringComparison.Ordinal));

        // A machine on which init was run by mistake is not reported as joined.
        await cluster.MustAsync(["init", "main", .. cluster["n4"].Options, "--no-start"]);
        await cluster.RefusedAsync("belongs to another cluster", ["join", token, .. cluster["n4"].Options]);
    });

    [Fact]
    public Task Killed_commands_can_be_repeated_and_no_secret_is_readable_on_the_network() => SetupCluster.RunAsync(async cluster =>
    {
        (SetupNode first, SetupNode second) = (cluster["n1"], cluster["n2"]);
        await KillWhenAsync(cluster, () => Directory.Exists(first.RaftDirectory), ["init", "main", .. first.Options]);
        await KillWhenAsync(cluster, () => File.Exists(first.File), ["init", "main", .. first.Options]);
        await cluster.InitAsync(first);
        await cluster.MustAsync("tls", "enable", "--allow-plain", "-c", first.File);

        // This attempt fails after it has spent the only use of the token.
        string token = await cluster.TokenAsync(first, "--uses", "1");
        using var recorder = new Recorder(first.ApiPort);
        await cluster.RefusedAsync("/proc/nowhere", ["join", token, .. second.Options, "--raft-dir", "/proc/nowhere", "-d", recorder.Url]);
        await cluster.RefusedAsync("used up", ["join", token, .. cluster["n3"].Options]);
        await KillWhenAsync(cluster, () => File.Exists(second.File), ["join", token, .. second.Options]);
        await cluster.MustAsync(["join", token, .. second.Options]);
        await Wait.UntilAsync("the replica to stream", second.StreamsAsync);

        // The first node advertises the recorder, so the settings pass through it too.
        await first.CrashAsync();
        await File.WriteAllTextAsync(first.File, (await File.ReadAllTextAsync(first.File))
            .Replace($"connect_address: 127.0.0.1:{first.ApiPort}", $"connect_address: {recorder.Url["http://".Length..]}"));
        await cluster.MustAsync(["init", "main", .. first.Options]);
        await Wait.UntilAsync("the new address", async () => (await second.GetAsync("/state")).Json?["peers"]?["n1"]?["api_url"]?.ToString() == recorder.Url);
        token = await cluster.TokenAsync(first);
        await cluster.MustAsync(["join", token, "--witness", .. cluster["n3"].WitnessOptions, "--no-start"]);
        string traffic = recorder.Text;
        Assert.Contains("POST /raft/enrollment", traffic, StringComparison.Ordinal);
        foreach (string secret in new[] { JoinToken.Parse(token)!.Secret, first.Configuration.Raft.Password!, "Authorization: Basic", "self_addr", "password" })
            Assert.DoesNotContain(secret, traffic.Replace("raft.password", ""), StringComparison.Ordinal);
    });

    private static async Task KillWhenAsync(SetupCluster cluster, Func<bool> hasReached, string[] arguments)
    {
        using Process command = Product.StartLogged(cluster.Root, Path.Combine(cluster.Root, "killed.log"), arguments);
        await Task.Run(() => SpinWait.SpinUntil(() => hasReached() || command.HasExited, TimeSpan.FromSeconds(Wait.Seconds)));
        command.Kill();
        await command.WaitForExitAsync();
        Assert.True(hasReached());
    }

    /// <summary>A TCP relay that keeps what passes in both directions.</summary>
    private sealed class Recorder : IDisposable
    {
        private readonly TcpListener listener = new(IPAddress.Loopback, Ports.Free());
        private readonly StringBuilder text = new();

        public Recorder(int target)
        {
            listener.Start();
            _ = Task.Run(async () =>
            {
                while (true) _ = RelayAsync(await listener.AcceptTcpClientAsync(), target);
            });
        }

        public string Url => $"http://{listener.LocalEndpoint}";

        public string Text
        {
            get
            {
                lock (text) return text.ToString();
            }
        }

        public void Dispose() => listener.Dispose();

        private async Task RelayAsync(TcpClient client, int target)
        {
            using TcpClient accepted = client, server = new();
            await server.ConnectAsync(IPAddress.Loopback, target);
            await Task.WhenAny(CopyAsync(client.GetStream(), server.GetStream()), CopyAsync(server.GetStream(), client.GetStream()));
        }

        private async Task CopyAsync(Stream from, Stream to)
        {
            byte[] buffer = new byte[65536];
            for (int count; (count = await from.ReadAsync(buffer)) > 0;)
            {
                lock (text) text.Append(Encoding.Latin1.GetString(buffer, 0, count));
                await to.WriteAsync(buffer.AsMemory(0, count));
            }
        }
    }
}
