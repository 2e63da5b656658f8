using Patroni.Raft.Api.Json;

namespace Patroni.Raft.Api.Handover;

/// <summary>A time at which something is to happen, or why the text is none.</summary>
/// <param name="At">The time; meaningless when refused.</param>
/// <param name="Status">HTTP status of the refusal, 0 when accepted.</param>
/// <param name="Refusal">Patroni's sentence.</param>
internal readonly record struct Schedule(DateTimeOffset At, int Status, string Refusal)
{
    /// <summary>As the replicated state and <c>/cluster</c> show it.</summary>
    public string Text => PythonTime.IsoFormat(At);

    /// <summary>Reads a time with its time zone; refusals as Patroni's parse_schedule gives them.</summary>
    /// <param name="text">What was sent.</param>
    /// <param name="action">switchover or restart.</param>
    /// <param name="now">Wall clock.</param>
    public static Schedule Parse(string text, string action, DateTimeOffset now)
    {
        if (WrittenTime.Parse(text, now) is not { } written)
            return new(default, 422, "Unable to parse scheduled timestamp. It should be in an unambiguous format, e.g. ISO 8601");
        if (written.Offset is not { } offset) return new(default, 400, $"Timezone information is mandatory for the scheduled {action}");
        var at = new DateTimeOffset(written.Local, offset);
        return at < now ? new(at, 422, $"Cannot schedule {action} in the past") : new(at, 0, "");
    }
}
