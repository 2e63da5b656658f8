using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Xml.Linq;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Patroni.Raft.Bench.Repository;

/// <summary>Serves the S3 requests that pgBackRest makes from a directory, and delays each response.</summary>
internal sealed class S3Mock : IAsyncDisposable
{
    public const string Bucket = "backups";
    private const int PageSize = 1000, Port = 9443;
    private readonly ConcurrentDictionary<string, ConcurrentDictionary<int, byte[]>> uploads = [];
    private readonly Lock changing = new();
    private readonly WebApplication server;
    private int requests;

    private S3Mock(string root, string address, X509Certificate2 certificate)
    {
        Root = Directory.CreateDirectory(root).FullName;
        Options =
        [
            $"repo1-s3-endpoint={address}", $"repo1-storage-port={Port}", "repo1-storage-verify-tls=n", "repo1-s3-uri-style=path",
            "repo1-s3-region=us-east-1", "repo1-s3-key=unchecked-key", "repo1-s3-key-secret=unchecked-secret",
        ];
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseKestrelHttpsConfiguration()
            .ConfigureKestrel(kestrel => kestrel.Listen(IPAddress.Parse(address), Port, listen => listen.UseHttps(certificate)));
        server = builder.Build();
        server.Run(RespondAsync);
    }

    /// <summary>Holds each object under its key.</summary>
    public string Root { get; }

    /// <summary>With these options, pgBackRest reaches the mock.</summary>
    public string[] Options { get; }

    public TimeSpan Latency { get; set; }

    public int Requests => requests;

    public static async Task<S3Mock> StartAsync(string directory, string address)
    {
        Authority authority = await Authority.CreateAsync(Path.Combine(directory, "tls"));
        (string certificate, string key) = await authority.IssueAsync("s3", "s3", "serverAuth", addresses: [address]);
        var mock = new S3Mock(Path.Combine(directory, Bucket), address, X509Certificate2.CreateFromPemFile(certificate, key));
        await mock.server.StartAsync();
        return mock;
    }

    public ValueTask DisposeAsync() => server.DisposeAsync();

    private async Task RespondAsync(HttpContext context)
    {
        Interlocked.Increment(ref requests);
        using var body = new MemoryStream();
        await context.Request.Body.CopyToAsync(body);
        await Task.Delay(Latency);
        context.Response.Headers.ETag = "\"unchecked\"";
        await Execute(context.Request, body.ToArray()).ExecuteAsync(context);
    }

    private IResult Execute(HttpRequest request, byte[] body)
    {
        IQueryCollection query = request.Query;
        string file = Root + request.Path.Value![(Bucket.Length + 1)..];
        if (query.ContainsKey("list-type"))
            return Xml(List($"{query["prefix"]}", isRecursive: !query.ContainsKey("delimiter"), $"{query["continuation-token"]}"));
        if (request.Method is "GET" or "HEAD") return File.Exists(file) ? Results.File(file, enableRangeProcessing: true) : Results.NotFound();
        if (query.ContainsKey("uploads")) return Xml(new("InitiateMultipartUploadResult", new XElement("UploadId", 1)));
        if (int.TryParse(query["partNumber"], out int part)) uploads.GetOrAdd(file, static _ => [])[part] = body;
        else if (query.ContainsKey("uploadId") && uploads.TryRemove(file, out var parts))
        {
            Put(file, [.. parts.OrderBy(static one => one.Key).Select(static one => one.Value)]);
            return Xml(new("CompleteMultipartUploadResult", new XElement("ETag", "unchecked")));
        }
        else if (request.Method == "PUT") Put(file, body);
        else if (request.Method == "DELETE") Delete(file);
        else
        {
            foreach (XElement key in XElement.Load(new MemoryStream(body)).Descendants("Key")) Delete(Path.Combine(Root, key.Value));
        }
        return Results.Ok();
    }

    /// <summary>One page. Its continuation token is the first key of the next page.</summary>
    private XElement List(string prefix, bool isRecursive, string first)
    {
        var directory = new DirectoryInfo(Path.Combine(Root, prefix[..(prefix.LastIndexOf('/') + 1)]));
        FileSystemInfo[] entries;
        lock (changing)
        {
            entries = !directory.Exists ? []
                : isRecursive ? [.. directory.EnumerateFiles("*", SearchOption.AllDirectories)] : directory.GetFileSystemInfos();
        }
        (string Key, FileSystemInfo Entry)[] page =
        [
            .. entries.Select(entry => (Key: entry.FullName[(Root.Length + 1)..] + (entry is DirectoryInfo ? "/" : ""), entry))
                .Where(one => one.Key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(one.Key, first) >= 0)
                .OrderBy(static one => one.Key, StringComparer.Ordinal).Take(PageSize + 1),
        ];
        return new("ListBucketResult",
            new XElement("IsTruncated", page.Length > PageSize),
            page.Skip(PageSize).Select(static next => new XElement("NextContinuationToken", next.Key)),
            page.Take(PageSize).Where(static one => one.Entry.Exists).Select(static one => one.Entry is FileInfo file
                ? new XElement("Contents", new XElement("Key", one.Key), new XElement("Size", file.Length),
                    new XElement("LastModified", $"{file.LastWriteTimeUtc:s}.000Z"))
                : new XElement("CommonPrefixes", new XElement("Prefix", one.Key))));
    }

    /// <summary>An object appears as a whole.</summary>
    private void Put(string file, params byte[][] parts)
    {
        string unfinished = $"{Root}.{Guid.NewGuid():N}";
        foreach (byte[] part in parts) File.AppendAllBytes(unfinished, part);
        lock (changing)
        {
            Directory.CreateDirectory(Path.GetDirectoryName(file)!);
            File.Move(unfinished, file, overwrite: true);
        }
    }

    /// <summary>An object store has no empty directories.</summary>
    private void Delete(string file)
    {
        lock (changing)
        {
            if (!File.Exists(file)) return;
            File.Delete(file);
            for (var parent = Directory.GetParent(file)!; parent.FullName != Root && !parent.EnumerateFileSystemInfos().Any(); parent = parent.Parent!)
                parent.Delete();
        }
    }

    private static IResult Xml(XElement content) => Results.Text(content.ToString(SaveOptions.DisableFormatting), "application/xml");
}
