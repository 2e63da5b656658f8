using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>Requests that concern another node's files, over the authenticated connections of the group.</content>
public sealed partial class RaftNode
{
    private const int ChunkBytes = 1 << 20, ChunkAttempts = 3;
    private static readonly TimeSpan ChunkLimit = TimeSpan.FromSeconds(10), MarkerLimit = TimeSpan.FromSeconds(5);

    /// <summary>The path of the file that this node offers under a number, or null.</summary>
    public Func<long, string?> SharedFile { get; set; } = static _ => null;

    /// <summary>Hides or restores this node's PostgreSQL socket for another member's pg_rewind. Returns the error, or null.</summary>
    public Func<string, bool, string?> HideSocket { get; set; } = static (_, _) => "its agent is still starting";

    /// <summary>Calls <see cref="HideSocket"/> on another node.</summary>
    public async Task<string?> HideSocketAsync(string address, string member, bool isHidden)
    {
        using var limit = new CancellationTokenSource(ChunkLimit);
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await client.HideSocketAsync(RaftAddress.Parse(address), member, isHidden, limit.Token);
            }
            catch (Exception error) when (error is IOException or OperationCanceledException)
            {
                if (attempt == ChunkAttempts) return $"the agent at {address} does not answer";
            }
        }
    }

    /// <summary>Whether this node's storage has the marker that a member has created. Null if that is unknown.</summary>
    public Func<string, long, bool?> FindMarker { get; set; } = static (_, _) => null;

    /// <summary>Calls <see cref="FindMarker"/> on another node. Returns null without an answer.</summary>
    public async Task<bool?> FindMarkerAsync(string address, string member, long token)
    {
        using var limit = new CancellationTokenSource(MarkerLimit);
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await client.FindMarkerAsync(RaftAddress.Parse(address), member, token, limit.Token);
            }
            catch (Exception error) when (error is IOException or OperationCanceledException)
            {
                if (attempt == ChunkAttempts) return null;
            }
        }
    }

    /// <summary>Copies the file that another node offers under a number.</summary>
    /// <exception cref="IOException">The node does not answer, or does not offer the file.</exception>
    public async Task CopySharedFileAsync(
        string address, long number, Stream target, CancellationToken cancellation, Action<long>? copiedBytes = null)
    {
        for (long offset = 0, failures = 0; ;)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            limit.CancelAfter(ChunkLimit);
            byte[] answer;
            try
            {
                answer = await client.ReadFileAsync(RaftAddress.Parse(address), number, offset, limit.Token);
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                throw new IOException($"{address} did not answer within {ChunkLimit.TotalSeconds:0} s");
            }
            catch (IOException) when (++failures < ChunkAttempts)
            {
                // A kept connection may have been closed since its last use. The next request opens a new one.
                continue;
            }
            catch (IOException error)
            {
                throw new IOException($"the copy from {address} failed: {ErrorText.Of(error)}", error);
            }
            if (answer is not [1, ..]) throw new IOException($"{address} does not offer the file");
            if (answer.Length == 1) return;
            await target.WriteAsync(answer.AsMemory(1), cancellation);
            (offset, failures) = (offset + answer.Length - 1, 0);
            copiedBytes?.Invoke(offset);
        }
    }

    /// <summary>A byte that says whether the file is offered, and then the next part of it.</summary>
    private byte[] ReadSharedFile(long number, long offset)
    {
        if (offset < 0 || SharedFile(number) is not { } path || !File.Exists(path)) return [0];
        using var file = File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete);
        byte[] answer = new byte[1 + ChunkBytes];
        answer[0] = 1;
        return answer[..(1 + RandomAccess.Read(file, answer.AsSpan(1), offset))];
    }
}
