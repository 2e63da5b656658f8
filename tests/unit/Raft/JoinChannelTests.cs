using Patroni.Raft.Raft;
using Patroni.Raft.Raft.Security;
using Xunit;

namespace Patroni.Raft.UnitTests.Raft;

public sealed class JoinChannelTests
{
    private const string Password = "the-password-of-this-test", Other = "the-password-of-another-group";
    private static readonly RaftSecurity Group = RaftSecurity.Password(Password, "main");
    private static readonly string Key = JoinChannel.GroupKeys(Group).Single();
    private static readonly JoinToken Token = new("main", new("http://[2001:db8::1]:8008"), JoinChannel.Fingerprint(Key), JoinToken.NewSecret());

    [Fact]
    public void Token_survives_copying_and_every_damage_is_noticed()
    {
        string text = Token.Format();
        Assert.Equal(Token, JoinToken.Parse($"\uFEFF {text[..40]}\r\n  {text[40..]}\r\n"));
        for (int at = 0; at < text.Length; at++)
        {
            Assert.Null(JoinToken.Parse(text[..at]));
            Assert.Null(JoinToken.Parse($"{text[..at]}{(text[at] == 'A' ? 'Q' : 'A')}{text[(at + 1)..]}"));
        }
        Assert.DoesNotContain(Token.Secret, Token.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void Only_the_two_ends_can_read_or_write_messages()
    {
        JoinChannel client = JoinChannel.Connect(Token, Key)!, server = JoinChannel.Accept(Group, Token.Fingerprint, client.PublicKey)!;
        string request = client.Seal("request"u8), response = server.Seal("response"u8);
        Assert.Equal(("request", "response"), (server.Open(request), client.Open(response)));

        // Another holder of the same token, a reflected message, and a changed bit.
        Assert.Null(JoinChannel.Connect(Token, Key)!.Open(response));
        Assert.Null(client.Open(request));
        byte[] changed = Convert.FromBase64String(response);
        changed[^1] ^= 1;
        Assert.All(new[] { Convert.ToBase64String(changed), "", "%" }, text => Assert.Null(client.Open(text)));
    }

    [Fact]
    public void Another_group_cannot_answer_for_the_token_but_a_second_password_can()
    {
        RaftSecurity stranger = RaftSecurity.Password(Other, "main");
        string clientKey = JoinChannel.Connect(Token, Key)!.PublicKey;
        Assert.Null(JoinChannel.Connect(Token, JoinChannel.GroupKeys(stranger).Single()));
        Assert.Null(JoinChannel.Accept(stranger, Token.Fingerprint, clientKey));
        Assert.Null(JoinChannel.Accept(RaftSecurity.None, Token.Fingerprint, clientKey));
        Assert.Null(JoinChannel.Accept(Group, Token.Fingerprint, "AAAA"));
        Assert.NotNull(JoinChannel.Accept(RaftSecurity.Password(Other, "main", Password), Token.Fingerprint, clientKey));
    }
}
