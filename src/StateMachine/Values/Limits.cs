namespace Patroni.Raft.StateMachine.Values;

/// <summary>Fixed bounds on the replicated state and on commands.</summary>
public static class Limits
{
    /// <summary>Events kept.</summary>
    public const int EventCapacity = 1000;

    /// <summary>Promotions kept.</summary>
    public const int LineageCapacity = 1000;

    /// <summary>Dynamic configurations kept, the present one among them.</summary>
    public const int ConfigVersionCapacity = 50;

    /// <summary>Characters that all of them have together at most; the present one is kept however long it is.</summary>
    public const int ConfigVersionsLength = 500_000;

    /// <summary>
    /// Characters kept of one free text (a reason, a configuration change) in the history, so that a snapshot stays bounded whatever is proposed.
    /// </summary>
    public const int TextCapacity = 2000;

    /// <summary>Positions in one renewal; what is more stays where it is on standbys, which keep WAL for it.</summary>
    public const int SlotPositionCapacity = 64;

    /// <summary>The text, cut to what the history may hold of it.</summary>
    public static string Brief(string text)
    {
        if (text.Length <= TextCapacity) return text;
        int end = char.IsHighSurrogate(text[TextCapacity - 1]) ? TextCapacity - 1 : TextCapacity;
        return text[..end] + "...";
    }
}
