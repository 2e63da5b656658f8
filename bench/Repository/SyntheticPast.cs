using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Patroni.Raft.Bench.Repository;

/// <summary>Timelines, WAL and backups from before a new cluster. pgBackRest lists them, but cannot restore them.</summary>
internal sealed class SyntheticPast(int segments, int backups)
{
    private const int SegmentsPerTimeline = 2500, SegmentsPerDirectory = 256, SecondsPerSegment = 10;
    private const long SegmentBytes = 1 << 24;
    private const string Current = "backup:current";

    /// <summary>pgBackRest rejects an escaped plus sign, and then silently reads the copy of the file.</summary>
    private static readonly JsonSerializerOptions Unescaped = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
    private readonly DateTimeOffset began = DateTimeOffset.FromUnixTimeSeconds(
        DateTimeOffset.UtcNow.ToUnixTimeSeconds() - ((segments + 100L) * SecondsPerSegment));

    public int Timelines { get; } = Math.Max(1, segments / SegmentsPerTimeline);

    /// <summary>The end of the oldest backup.</summary>
    public DateTimeOffset Oldest => TimeOf(1);

    /// <summary>Writes an initdb whose cluster continues this past, and returns its path.</summary>
    public string WriteInitdb(string original, string directory, string dataDirectory)
    {
        string history = $"{directory}/{Timelines:X8}.history", initdb = $"{directory}/initdb";
        File.WriteAllText(history, History(Timelines));
        File.WriteAllText(initdb, $"""
            #!/bin/sh
            {original}/initdb "$@" && [ -d {dataDirectory}/pg_wal ] || exit
            {original}/pg_resetwal -l {NameOf(segments + 1)} {dataDirectory} || exit
            [ ! -s {history} ] || cp {history} {dataDirectory}/pg_wal

            """);
        File.SetUnixFileMode(initdb, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return initdb;
    }

    /// <summary>Adds the past to a repository that has the cluster's first backup.</summary>
    /// <remarks>Call it before a change of the configuration, after which the primary rewrites the list of backups.</remarks>
    public void Store(string repository)
    {
        string archive = Directory.GetDirectories($"{repository}/archive/{ProductionProfile.Scope}").Single();
        // The past also stands in for the cluster's WAL from before this repository.
        string first = Directory.GetFiles(archive, "*.lz4", SearchOption.AllDirectories).Min(static file => Path.GetFileName(file))!;
        int end = (Convert.ToInt32(first[8..16], 16) * SegmentsPerDirectory) + Convert.ToInt32(first[16..24], 16);
        // The primary reads the repository at any time, and must not cache a directory that is half written.
        string staging = $"{repository}.staging";
        Parallel.For(1, end, number =>
        {
            string name = NameOf(number), directory = Directory.CreateDirectory($"{staging}/{name[..16]}").FullName;
            using var file = File.OpenHandle($"{directory}/{name}-{new string('0', 40)}.lz4", FileMode.Create, FileAccess.Write);
            // A sparse file occupies no block.
            RandomAccess.SetLength(file, 1);
            File.SetLastWriteTimeUtc(file, TimeOf(number).UtcDateTime);
        });
        StoreBackups($"{repository}/backup/{ProductionProfile.Scope}");
        for (int timeline = 2; timeline <= Timelines; timeline++)
            Write($"{archive}/{timeline:X8}.history", History(timeline), TimeOf((timeline - 1) * SegmentsPerTimeline));
        foreach (DirectoryInfo directory in new DirectoryInfo(staging).GetDirectories())
        {
            string target = $"{archive}/{directory.Name}";
            if (!Directory.Exists(target)) directory.MoveTo(target);
            else Array.ForEach(directory.GetFiles(), file => file.MoveTo($"{target}/{file.Name}"));
        }
    }

    /// <summary>Each backup has the files of the real one, as hard links.</summary>
    private void StoreBackups(string stanza)
    {
        var sections = ReadInfo($"{stanza}/backup.info");
        (string real, string model) = sections[Current].First();
        for (int i = 0; i < backups; i++)
        {
            int number = 1 + (int)((long)i * segments / backups);
            DateTimeOffset time = TimeOf(number).AddSeconds(i);
            string label = time.ToString("yyyyMMdd-HHmmss'F'", CultureInfo.InvariantCulture);
            JsonNode backup = JsonNode.Parse(model)!;
            (backup["backup-archive-start"], backup["backup-archive-stop"]) = (NameOf(number), NameOf(number));
            (backup["backup-lsn-start"], backup["backup-lsn-stop"]) = (Position(number, 512), Position(number, 1024));
            (backup["backup-timestamp-start"], backup["backup-timestamp-stop"]) = (time.ToUnixTimeSeconds(), time.ToUnixTimeSeconds());
            sections[Current][label] = backup.ToJsonString(Unescaped);
            Shell.Run("cp", "-al", $"{stanza}/{real}", $"{stanza}/{label}");
        }

        // The checksum covers the contents as a JSON object.
        IEnumerable<string> members = sections.Select(static section =>
            $"\"{section.Key}\":{{{string.Join(',', section.Value.Select(static line => $"\"{line.Key}\":{line.Value}"))}}}");
        byte[] checksum = CryptographicOperations.HashData(HashAlgorithmName.SHA1, Encoding.UTF8.GetBytes($"{{{string.Join(',', members)}}}"));
        string text = string.Concat(sections.Select(static section =>
            $"[{section.Key}]\n{string.Concat(section.Value.Select(static line => $"{line.Key}={line.Value}\n"))}\n"));
        File.WriteAllText($"{stanza}/new.info", $"{text}[backrest]\nbackrest-checksum=\"{Convert.ToHexStringLower(checksum)}\"\n");
        File.Move($"{stanza}/new.info", $"{stanza}/backup.info", overwrite: true);
    }

    private static OrderedDictionary<string, SortedDictionary<string, string>> ReadInfo(string file)
    {
        OrderedDictionary<string, SortedDictionary<string, string>> sections = [];
        string title = "";
        foreach (string line in File.ReadLines(file))
        {
            if (line is ['[', .. var name, ']']) sections.TryAdd(title = name, new(StringComparer.Ordinal));
            else if (line.Split('=', 2) is [not "backrest-checksum" and var key, var value]) sections[title][key] = value;
        }
        return sections;
    }

    private static void Write(string file, string text, DateTimeOffset time)
    {
        File.WriteAllText(file, text);
        File.SetLastWriteTimeUtc(file, time.UtcDateTime);
    }

    private static string History(int timeline) => string.Concat(Enumerable.Range(1, timeline - 1)
        .Select(static parent => $"{parent}\t{Position(parent * SegmentsPerTimeline, 256)}\tno recovery target specified\n"));

    private static string Position(int number, int offset)
    {
        long position = (number * SegmentBytes) + offset;
        return $"{position >> 32:X}/{position & uint.MaxValue:X}";
    }

    private string NameOf(int number) =>
        $"{Math.Min(Timelines, (number / SegmentsPerTimeline) + 1):X8}{number / SegmentsPerDirectory:X8}{number % SegmentsPerDirectory:X8}";

    private DateTimeOffset TimeOf(int number) => began.AddSeconds((long)number * SecondsPerSegment);
}
