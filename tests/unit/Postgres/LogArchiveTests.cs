using System.IO.Compression;
using System.Security.Cryptography;
using Patroni.Raft.Postgres.Processes;
using Xunit;

namespace Patroni.Raft.UnitTests.Postgres;

public sealed class LogArchiveTests : IDisposable
{
    private static readonly DateTime Start = new(2027, 1, 1, 0, 0, 0, DateTimeKind.Utc);
    private readonly string directory = Directory.CreateTempSubdirectory().FullName;

    [Theory]
    [InlineData(100_000, 8)]
    [InlineData(3_500, 3)]
    public void Newest_parts_stay_for_a_week_within_the_size_limit(long limit, int kept)
    {
        string log = Path.Combine(directory, "postgresql.log"), part = log + ".1";
        for (int day = 0; day < 20; day++)
        {
            File.WriteAllBytes(part, RandomNumberGenerator.GetBytes(1000));
            File.SetLastWriteTimeUtc(part, Start.AddDays(day));
            LogArchive.Add(log, part, limit, Start.AddDays(day));
        }

        Assert.Equal(kept, Directory.GetFiles(directory, "*.gz").Length);
        using var newest = new GZipStream(File.OpenRead(log + ".until-20270120T000000.gz"), CompressionMode.Decompress);
        using var content = new MemoryStream();
        newest.CopyTo(content);
        Assert.Equal(File.ReadAllBytes(part), content.ToArray());
    }

    [Fact]
    public void Parts_of_the_same_second_are_all_kept()
    {
        string log = Path.Combine(directory, "postgresql.log"), part = log + ".1";
        for (int number = 0; number < 3; number++)
        {
            File.WriteAllText(part, $"part {number}");
            File.SetLastWriteTimeUtc(part, Start);
            LogArchive.Add(log, part, 100_000, Start);
        }

        Assert.Equal(3, Directory.GetFiles(directory, "*.gz").Length);
    }

    public void Dispose() => Directory.Delete(directory, recursive: true);
}
