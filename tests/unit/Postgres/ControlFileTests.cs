using System.Numerics;
using Patroni.Raft.Postgres;
using Patroni.Raft.Postgres.Directories;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

/// <summary>Tells a damaged control file from an intact one, and from a torn read.</summary>
public sealed class ControlFileTests : IDisposable
{
    private readonly string root = Directory.CreateTempSubdirectory("control-").FullName;

    public void Dispose() => Directory.Delete(root, recursive: true);

    /// <summary>The offsets of the CRC in PostgreSQL 17 and 19.</summary>
    [Theory]
    [InlineData(288)]
    [InlineData(308)]
    public void Changed_truncated_and_blank_files_are_damaged(int crcOffset)
    {
        byte[] intact = Intact(crcOffset);
        Assert.Null(DamageOf(intact));
        foreach (int offset in new[] { 0, 8, crcOffset - 1, crcOffset, crcOffset + 3 })
            Assert.NotNull(DamageOf([.. intact[..offset], (byte)~intact[offset], .. intact[(offset + 1)..]]));
        foreach (byte[] content in new[] { [], intact[..crcOffset], new byte[8192], [.. Enumerable.Repeat(byte.MaxValue, 8192)] })
            Assert.NotNull(DamageOf(content));
    }

    [Fact]
    public void A_missing_file_is_not_damaged() => Assert.Null(ControlFile.FindDamage(root));

    [Theory]
    [InlineData(true, 1, true)]
    [InlineData(true, 100, false)]
    [InlineData(false, 1, false)]
    public async Task An_output_with_a_warning_is_never_used(bool isIntact, int warnings, bool isRead)
    {
        DamageOf(isIntact ? Intact(288) : new byte[8192]);
        File.WriteAllText(Path.Combine(root, "PG_VERSION"), "17\n");
        var settings = new PostgresSettings
        {
            Name = new("n"), Scope = "s", DataDir = root, StateDirectory = root, BinDir = root, ConnectAddress = new("h", 5432),
            PgPass = Path.Combine(root, "pgpass"), Superuser = new() { Username = "postgres" }, Replication = new() { Username = "repl" },
        };
        TestPrograms.Write(settings.Binary("pg_controldata"), $"""
            #!/bin/sh
            echo >> '{root}/runs'
            [ "$(wc -l < '{root}/runs')" -gt {warnings} ] || echo 'The results below are untrustworthy.' >&2
            cat '{RepositoryFiles.Root}/tests/unit/Postgres/Recorded/pg_controldata-17.txt'
            """);

        (ControlData? control, string? error) = await DataDirectory.ReadControlDataAsync(settings);
        Assert.Equal(isRead, control is not null);
        Assert.Equal(!isIntact, error?.Contains("pg_control is damaged") == true);
    }

    private static byte[] Intact(int crcOffset)
    {
        byte[] content = new byte[8192];
        new Random(1).NextBytes(content.AsSpan(0, crcOffset));
        BitConverter.TryWriteBytes(content.AsSpan(crcOffset), ~content[..crcOffset].Aggregate(uint.MaxValue, BitOperations.Crc32C));
        return content;
    }

    private string? DamageOf(byte[] content)
    {
        File.WriteAllBytes(Path.Combine(Directory.CreateDirectory(Path.Combine(root, "global")).FullName, "pg_control"), content);
        return ControlFile.FindDamage(root);
    }
}
