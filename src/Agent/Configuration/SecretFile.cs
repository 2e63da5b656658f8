using Patroni.Raft.Postgres.Directories;
using Patroni.Raft.StateMachine.Configuration;

namespace Patroni.Raft.Agent.Configuration;

/// <summary>Reads a file that holds one secret. No message contains any of the file's content.</summary>
internal static class SecretFile
{
    private const int MaxBytes = 16 * 1024;

    /// <summary>The secret without a byte order mark and without line ends after it, or the reason why there is none.</summary>
    public static (string? Secret, string? Problem) Read(string path)
    {
        const string Advice = "write only the secret into the file, on one line";
        try
        {
            if (RegularFile.SizeOf(path) is not { } size) return (null, "is not a regular file; name a file that contains the secret");
            if (size > MaxBytes) return (null, $"is larger than {MaxBytes / 1024} KiB; {Advice}");
            var problems = new List<ConfigurationProblem>();
            string? text = ConfigurationText.Read(path, problems)?.TrimEnd('\r', '\n');
            if (text is null) return (null, problems[0].Message);
            if (string.IsNullOrWhiteSpace(text)) return (null, "is empty; write the secret into the file, or remove the key");
            return text.Any(static character => char.IsControl(character) && character != '\t')
                ? (null, $"contains several lines or a control character; {Advice}")
                : (text, null);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return (null, $"cannot be read by user {Environment.UserName}: {ErrorText.OfFileAccess(error)}; "
                + "check the path, and the owner and mode of the file");
        }
    }
}
