using Patroni.Raft.Agent.Tls;
using Patroni.Raft.StateMachine.Tls;
using Xunit;

namespace Patroni.Raft.UnitTests.StateMachine;

/// <summary>The steps of managed TLS, and the renewal of real certificates.</summary>
public sealed class TlsRulesTests
{
    private static readonly DateTimeOffset Now = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly CertificateOrder Order = new(["db.example.com", "10.0.0.1", "::1"], TimeSpan.FromDays(90));
    private static readonly TlsAuthority Old = CertificateIssuer.NewAuthority(Now), New = CertificateIssuer.NewAuthority(Now);
    private static readonly TlsState First = new(1, TlsMode.Offered, Old);

    [Fact]
    public void Replacement_of_the_placeholder_survives_every_transition_and_conflicts_with_none()
    {
        TlsState replacing = First with { ReplacesPlaceholder = true };
        Assert.True(replacing.MayReplace(First) && First.MayReplace(replacing));
        Assert.False((replacing with { Signer = New }).MayReplace(First));
        Assert.True(First.Towards(TlsMode.Required)!.After(replacing).ReplacesPlaceholder);
        Assert.False(First.Towards(TlsMode.Required)!.After(First).ReplacesPlaceholder);
        Assert.True(replacing.BeginRotation(New)!.ContinueRotation()!.ContinueRotation()!.ReplacesPlaceholder);
    }

    [Theory]
    [InlineData(-200, false)]
    [InlineData(-2, false)]
    [InlineData(0, false)]
    [InlineData(29, false)]
    [InlineData(31, true)]
    [InlineData(400, true)]
    public void Certificate_is_renewed_after_a_third_of_its_life(int days, bool isDue) =>
        Assert.Equal(isDue, RenewalRules.IsDue(Issue(Now), Order, FactsOf(Old), Now.AddDays(days)));

    [Theory]
    [InlineData(-200)]
    [InlineData(-2)]
    [InlineData(31)]
    [InlineData(4000)]
    public void Certificate_from_a_wrong_clock_is_valid_for_clients_and_stays_after_the_correction(int days)
    {
        DateTimeOffset today = Now.AddDays(300), wrong = today.AddDays(days);

        CertificateFacts renewed = Issue(RenewalRules.IssueTime(Issue(today), FactsOf(Old), wrong));

        Assert.InRange(today, renewed.Begin, renewed.End.AddDays(-89));
        Assert.False(RenewalRules.IsDue(renewed, Order, FactsOf(Old), wrong));
        Assert.False(RenewalRules.IsDue(renewed, Order, FactsOf(Old), today));
    }

    [Fact]
    public void Released_certificate_is_replaced_only_if_it_is_not_valid_yet()
    {
        CertificateFacts released = Issue(Now.AddDays(31)) with { Begin = Now.AddDays(30) };
        Assert.True(RenewalRules.IsDue(released, Order, FactsOf(Old), Now));
        Assert.False(RenewalRules.IsDue(released, Order, FactsOf(Old), Now.AddDays(31)));
    }

    [Fact]
    public void Temporary_state_yields_to_the_clusters_and_never_replaces_it()
    {
        TlsState temporary = TlsState.Temporary(New);
        Assert.True(First.MayReplace(temporary));
        Assert.False(temporary.MayReplace(First));
    }

    [Fact]
    public void Certificate_is_renewed_for_another_issuer_name_or_lifetime()
    {
        Assert.True(RenewalRules.IsDue(Issue(Now), Order, FactsOf(New), Now));
        Assert.True(RenewalRules.IsDue(Issue(Now), Order with { Names = ["other"] }, FactsOf(Old), Now));
        Assert.True(RenewalRules.IsDue(Issue(Now), Order with { Lifetime = TimeSpan.FromDays(1) }, FactsOf(Old), Now));
        Assert.Null(CertificateIssuer.Read(Old.Certificate, New.Key));
    }

    [Fact]
    public void Certificate_ends_with_its_CA_and_is_then_not_renewed_again()
    {
        DateTimeOffset late = FactsOf(Old).End.AddDays(-1);
        Assert.Equal(FactsOf(Old).End, Issue(late).End);
        Assert.False(RenewalRules.IsDue(Issue(late), Order, FactsOf(Old), late));
    }

    [Fact]
    public void Members_one_step_apart_trust_each_other_while_the_CA_is_replaced()
    {
        TlsState before = First;
        for (TlsState? next = First.BeginRotation(New); next is not null; (before, next) = (next, next.ContinueRotation()))
        {
            Assert.Contains(next.Signer.Certificate, before.Roots());
            Assert.Contains(before.Signer.Certificate, next.Roots());
            Assert.True(next.MayReplace(before) && next.MayReplace(next.WithoutKeys()) && !before.MayReplace(next));
        }

        Assert.Equal(New.Certificate, before.Roots());
    }

    [Fact]
    public void No_mode_is_skipped_and_a_concurrent_change_is_refused()
    {
        TlsState next = First.Towards(TlsMode.Required)!;
        Assert.Equal(TlsMode.Verified, next.Mode);
        Assert.False(First.BeginRotation(New)!.MayReplace(next));
    }

    private static CertificateFacts FactsOf(TlsAuthority authority) => CertificateIssuer.Read(authority.Certificate, authority.Key)!;

    private static CertificateFacts Issue(DateTimeOffset time) => CertificateIssuer.Read(CertificateIssuer.Issue(Old, Order, time), null)!;
}
