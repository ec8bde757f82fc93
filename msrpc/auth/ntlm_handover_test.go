package auth

import (
	"encoding/binary"
	"errors"
	"testing"
)

// testDomain knows alice with the password "domain". It fails with err if that is set.
type testDomain struct{ err error }

func (d testDomain) Logon(l *NetworkLogon) (*Identity, [16]byte, error) {
	key := ntowfv2(ntHash("domain"), utf16le("alice"), utf16le(l.Domain))
	computer, _ := avPair(l.NT[16+clientChallengeHeader:], avNetBIOSName)
	switch {
	case d.err != nil:
		return nil, key, d.err
	case l.User != "alice":
		return nil, key, ReasonUnknownUser
	case utf16String(computer) != testTarget.NetBIOSName, ntProof(key, l.Challenge, l.NT[16:]) != [16]byte(l.NT):
		return nil, key, ReasonWrongPassword
	}
	return &Identity{SID: "S-1-5-21-7-8-9-1105"}, hmacMD5(key[:], l.NT[:16]), nil
}

func memberOf(d testDomain) *NTLM {
	outside, member := testNTLM(), testNTLM()
	member.Authority = d
	outside.Successor = func() *NTLM { return member }
	return outside
}

var standIn = &Account{Name: "standin", NTHash: ntHash("random"), SID: "S-1-5-21-4-5-6-1000"}

// handedOver is an acceptor that consists of a handover and its helper, which has other names.
type handedOver struct {
	Acceptor // the helper
	mech     *NTLM
	h        *NTLMHandover
	id       *Identity
	refusal  error
}

func newHandedOver(mech *NTLM) *handedOver {
	helper := NewNTLM(userMap{foldName(standIn.Name): standIn}, Target{NetBIOSName: "HELPER"})
	return &handedOver{Acceptor: NewSPNEGO(helper).New(), mech: mech}
}

func (a *handedOver) Accept(token []byte) ([]byte, bool, error) {
	if a.h == nil {
		a.h = NewNTLMHandover(a.mech, token)
	} else if a.h.Awaits(token) {
		token, a.refusal = a.h.Accept(token, func(id *Identity) *Account { a.id = id; return standIn })
	}
	reply, done, err := a.Acceptor.Accept(token)
	if a.h != nil {
		if ours := a.h.Challenge(reply); ours != nil {
			reply = ours
		}
	}
	return reply, done, err
}

func TestNTLMHandover(t *testing.T) {
	for _, u := range []struct{ name, password, sid string }{{"alice", "domain", "S-1-5-21-7-8-9-1105"}, {"admin", "Passw0rd!", testSID}} {
		for _, client := range []Initiator{NewNTLMClient(u.name, "DEMO", u.password), NewSPNEGOClient(u.name, "DEMO", u.password)} {
			server := newHandedOver(memberOf(testDomain{}))
			if err := errors.Join(handshake(client, server), server.refusal); err != nil {
				t.Fatalf("%s with a %T: %v", u.name, client, err)
			}
			if helper := server.Context().Identity(); server.id.SID != u.sid || helper.SID != standIn.SID {
				t.Errorf("%s is %s, and %s to the helper", u.name, server.id.SID, helper.SID)
			}
			exchange(t, client.Context(), server.Context())
		}
	}
}

// The helper must not demand a mechListMIC of a client that has sent no MIC.
func TestNTLMHandoverWithoutMIC(t *testing.T) {
	server, key := newHandedOver(memberOf(testDomain{})), [16]byte{1, 2, 3}
	last, flags := plainLast(t, accept(t, server, initToken(t, negotiateToken(t), oidNTLM)).token, key)
	if _, done, err := server.Accept(last); !done || err != nil {
		t.Fatalf("done %t, %v, %v", done, err, server.refusal)
	}
	exchange(t, newNTLMContext(Identity{}, flags, key, true, false), server.Context())
}

func TestNTLMHandoverRefuses(t *testing.T) {
	down := testDomain{errors.New("no controller")}
	for _, c := range []struct {
		user, password string
		domain         testDomain
		reason         Reason
	}{
		{"alice", "wrong", testDomain{}, ReasonWrongPassword},
		{"admin", "wrong", testDomain{}, ReasonWrongPassword},
		{standIn.Name, "random", testDomain{}, ReasonUnknownUser},
		{"", "", testDomain{}, ReasonAnonymous},
		// An outage does not reveal that admin is a local account.
		{"alice", "domain", down, "no controller"},
		{"admin", "wrong", down, "wrong password, and no controller"},
	} {
		server := newHandedOver(memberOf(c.domain))
		wantReason(t, handshake(NewNTLMClient(c.user, "DEMO", c.password), server), ReasonWrongPassword)
		wantReason(t, server.refusal, c.reason)
		if server.id != nil || server.h.Unanswered() != (c.domain == down) {
			t.Errorf("%+v: identity %v, unanswered %t", c, server.id, server.h.Unanswered())
		}
	}
}

func TestNTLMHandoverIsLeftToHelper(t *testing.T) {
	if NewNTLMHandover(testNTLM(), negotiateToken(t)) != nil {
		t.Error("a handover outside a domain")
	}
	for _, lacking := range []uint32{flagKeyExchange, flagSign | flagSeal, flagExtended, flagUnicode} {
		token := negotiateToken(t)
		binary.LittleEndian.PutUint32(token[12:], clientFlags&^lacking)
		if NewNTLMHandover(memberOf(testDomain{}), token) != nil {
			t.Errorf("a handover for a client without the flags %#x", lacking)
		}
	}
}

func FuzzNTLMHandover(f *testing.F) {
	mech, client := memberOf(testDomain{}), NewNTLMClient("alice", "DEMO", "domain")
	negotiate, _, _ := client.Init(nil)
	challenge, _, _ := testNTLM().New().Accept(negotiate)
	last, _, _ := client.Init(challenge)
	f.Add(negotiate, challenge, last)
	f.Add(initToken(f, negotiate, oidNTLM), checked((&negTokenResp{token: challenge}).marshal()), checked((&negTokenResp{token: last}).marshal()))
	f.Fuzz(func(t *testing.T, negotiate, challenge, last []byte) {
		h := NewNTLMHandover(mech, negotiate)
		if h == nil || h.Challenge(challenge) == nil || !h.Awaits(last) {
			return
		}
		if _, err := h.Accept(last, func(*Identity) *Account { return standIn }); err == nil {
			t.Error("accepted the answer to another challenge")
		}
	})
}
