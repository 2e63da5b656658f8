using Patroni.Raft.StateMachine.Commands;
using Patroni.Raft.StateMachine.Reasons;
using Patroni.Raft.StateMachine.State;
using Patroni.Raft.StateMachine.Values;

namespace Patroni.Raft.StateMachine.Apply;

/// <summary>Issues and spends join tokens. The log orders concurrent joins, so a token is never used too often.</summary>
public static class JoinTokenRules
{
    /// <summary>Why a token does not admit the attempt with this claim at this time, or null.</summary>
    public static Refusal? WhyRefused(ClusterState state, string hash, string claim, long unixMs) => Find(state, hash) switch
    {
        null => new(OutcomeCode.Invalid, Why.TokenUnknown.Of()),
        var token when unixMs >= token.ExpiresUnixMs => new(OutcomeCode.TooOld, Why.TokenExpired.Of(TimeText.Utc(token.ExpiresUnixMs))),
        var token when token.Claims.Length >= token.Uses && !token.Claims.Contains(claim) =>
            new(OutcomeCode.RequestConflict, Why.TokenUsedUp.Of(token.Uses)),
        _ => null,
    };

    internal static Outcome Issue(ApplyContext context, IssueJoinToken c)
    {
        if (context.State.FeatureLevel < FeatureLevels.JoinTokensLevel)
            return context.Reject(OutcomeCode.FeatureLevel, Why.TokensLater.Of(context.State.FeatureLevel, FeatureLevels.JoinTokensLevel));
        if (c is not { Seconds: > 0 and <= IssuedToken.LongestSeconds, Uses: > 0 and <= IssuedToken.MostUses })
            return context.Reject(OutcomeCode.Invalid, Why.TokenLimits.Of(IssuedToken.LongestSeconds / 86_400, IssuedToken.MostUses));
        if (Find(context.State, c.Hash) is not null) return context.Accept();
        var token = new IssuedToken(c.Hash, context.UnixMs + (c.Seconds * 1000L), c.Uses, []);
        IEnumerable<IssuedToken> kept = (context.State.JoinTokens ?? []).Where(other => other.ExpiresUnixMs > context.UnixMs);
        context.State = context.State with { JoinTokens = [.. kept.TakeLast(IssuedToken.Capacity - 1), token] };
        context.Record("token.issue", new JoinTokenIssued(token.ExpiresUnixMs, token.Uses));
        return context.Accept();
    }

    internal static Outcome Use(ApplyContext context, UseJoinToken c)
    {
        if (WhyRefused(context.State, c.Hash, c.Claim, context.UnixMs) is { } refusal) return context.Reject(refusal);
        IssuedToken token = Find(context.State, c.Hash)!;
        if (token.Claims.Contains(c.Claim)) return context.Accept();
        IssuedToken used = token with { Claims = token.Claims.Add(c.Claim) };
        context.State = context.State with { JoinTokens = context.State.JoinTokens!.Value.Replace(token, used) };
        context.Record("token.use", new JoinTokenUsed(c.Node, used.Uses - used.Claims.Length));
        return context.Accept();
    }

    private static IssuedToken? Find(ClusterState state, string hash) => state.JoinTokens?.FirstOrDefault(token => token.Hash == hash);
}
