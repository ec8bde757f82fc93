package auth

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"testing"
)

type oneAccount struct{ Account }

func (d *oneAccount) Lookup(user, _ string) (*Account, bool) { return &d.Account, user == d.Name }

func datagramMechanism() *NTLM {
	return NewNTLM(&oneAccount{Account{Name: "user", NTHash: ntHash("password"), SID: "S-1-5-21-1-2-3-1000"}}, Target{NetBIOSName: "NODE1"})
}

// Messages verify in any order, also one that was protected before the challenge, and a wrong one
// does no harm.
func TestDatagramMessages(t *testing.T) {
	const text = "before the challenge"
	client, acceptor := NewDatagramClient("user", "", "password"), datagramMechanism().NewDatagramAcceptor(LevelPrivacy)
	var msgs, sigs [3][]byte
	for i := range msgs {
		msgs[i] = []byte(text)
		sigs[i] = client.Context().Protect(nil, msgs[i], uint32(i), true)
	}
	token, err := client.Answer(acceptor.Challenge())
	if err != nil {
		t.Fatal(err)
	}
	server, err := acceptor.Accept(token)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Equal(msgs[0], msgs[1]) {
		t.Error("two numbers share a key stream")
	}
	for _, i := range []int{2, 0, 1} {
		if _, ok := server.Unprotect(msgs[i], sigs[(i+1)%3], true); ok {
			t.Error("accepted the signature of another message")
		}
		if n, ok := server.Unprotect(msgs[i], sigs[i], true); !ok || n != uint32(i) || string(msgs[i]) != text {
			t.Errorf("message %d: %q, number %d, %v", i, msgs[i], n, ok)
		}
	}
	if _, ok := server.Unprotect(msgs[0], server.Protect(nil, msgs[0], 0, false), false); ok {
		t.Error("accepted a reflected signature")
	}
}

// Windows XP and 2003 use weak options on datagrams unless they are configured otherwise.
func TestDatagramWeakClientsGetAdvice(t *testing.T) {
	for reason, flags := range map[Reason]uint32{ReasonWeak: 0x408082f5, ReasonNTLMv1: 0x608882f5} { //nolint:exhaustive // only the cases under test
		acceptor := datagramMechanism().NewDatagramAcceptor(LevelIntegrity)
		if offered := binary.LittleEndian.Uint32(acceptor.Challenge()[20:]); offered&flagDatagram == 0 || offered&flagKeyExchange == 0 {
			t.Errorf("the challenge has the flags %#x", offered)
		}
		msg := authenticate{flags: flags, user: utf16le("user"), lm: make([]byte, 24), nt: make([]byte, 24), key: make([]byte, 16)}
		_, err := acceptor.Accept(msg.marshal())
		if e, ok := errors.AsType[*LogonError](err); !ok || e.Reason != reason ||
			!strings.Contains(err.Error(), "LmCompatibilityLevel") || !strings.Contains(err.Error(), "NtlmMinClientSec") {
			t.Errorf("flags %#x: %v", flags, err)
		}
	}
}

func TestDatagramCipherIsRC4(t *testing.T) {
	var c rc4State
	for i := range 20 {
		key := ntHash(strings.Repeat("k", i))
		got, want := make([]byte, 600), make([]byte, 600)
		newRC4(key).XORKeyStream(want, want)
		c.reset(&key)
		c.apply(got[:i])
		if c.apply(got[i:]); !bytes.Equal(got, want) {
			t.Fatalf("key %x: the key streams differ", key)
		}
	}
}
