using Patroni.Raft.Raft.Transport;

namespace Patroni.Raft.Raft.Node;

/// <content>Lets the nodes of a group copy a file that is too large for the log, over their authenticated connections.</content>
public sealed partial class RaftNode
{
    private const int ChunkBytes = 1 << 20, ChunkAttempts = 3;
    private static readonly TimeSpan ChunkLimit = TimeSpan.FromSeconds(10);

    /// <summary>The path of the file that this node offers under a number, or null.</summary>
    public Func<long, string?> SharedFile { get; set; } = static _ => null;

    /// <summary>Copies the file that another node offers under a number.</summary>
    /// <exception cref="IOException">The node does not answer, or does not offer the file.</exception>
    public async Task CopySharedFileAsync(string address, long number, Stream target, CancellationToken cancellation)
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
