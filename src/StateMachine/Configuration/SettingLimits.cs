using System.Text;

namespace Patroni.Raft.StateMachine.Configuration;

/// <summary>Limits of the settings that go through the Raft log. They bound the time that Apply needs for a command.</summary>
public static class SettingLimits
{
    /// <summary>The feature level from which Apply enforces the limits, and keeps nulls in a new slots section.</summary>
    public const int Level = 7;

    /// <summary>Keys and list items, at all depths together.</summary>
    public const int MaxKeys = 2_500;

    /// <summary>Keys and values together, in bytes of UTF-8.</summary>
    public const int MaxBytes = 256 * 1024;

    private const int ShortValue = 32;

    /// <summary>The limit that a document exceeds, or null.</summary>
    /// <param name="document">A configuration or a patch.</param>
    /// <param name="before">The configuration in force. If an earlier version accepted a larger one, its size is the limit.</param>
    public static ConfigurationProblem? Check(SettingMap document, SettingMap? before = null)
    {
        var (size, held) = (SizeOf(document), SizeOf(before ?? SettingMap.Empty));
        string? excess =
            size.Keys > Math.Max(MaxKeys, held.Keys) ? $"{size.Keys} keys and list items exceed the limit of {MaxKeys}"
            : size.Bytes > Math.Max(MaxBytes, held.Bytes) ? $"{size.Bytes} bytes exceed the limit of {MaxBytes / 1024} KiB"
            : null;
        return excess is null ? null : new("", $"the configuration is too large: {excess}; remove settings",
            ConfigurationProblemKind.OutOfRange, document.Line, document.Source);
    }

    /// <summary>The same for JSON. Text that is not a JSON object is left to validation.</summary>
    public static ConfigurationProblem? Check(string json, SettingMap before) =>
        SettingJson.ParseObject(json, []) is { } document ? Check(document, before) : null;

    // The few top-level switches and numbers do not count, so that a cluster at the limit can still be paused.
    private static (long Keys, long Bytes) SizeOf(SettingMap document)
    {
        long keys = 0, bytes = 0;
        foreach (var (key, value, _) in document.Entries)
        {
            if (value is not SettingScalar { Text.Length: <= ShortValue } || DynamicConfigurationSchema.Root.Known(key) is null)
                Count(key, value);
        }

        return (keys, bytes);

        void Count(string key, SettingValue value)
        {
            keys++;
            bytes += Encoding.UTF8.GetByteCount(key) + Encoding.UTF8.GetByteCount((value as SettingScalar)?.Text ?? "");
            foreach (var entry in (value as SettingMap)?.Entries ?? []) Count(entry.Key, entry.Value);
            foreach (var item in (value as SettingList)?.Items ?? []) Count("", item);
        }
    }
}
