package auth

import (
	"sync"
	"testing"
)

func BenchmarkHandshake(b *testing.B) {
	users, _ := newUsers(b)
	addUser(b, users, "admin", "Passw0rd!")
	ntlm := NewNTLM(users, testTarget)
	for name, c := range map[string]struct {
		client func(user, domain, password string) Initiator
		server Mechanism
	}{
		"ntlm":   {NewNTLMClient, ntlm},
		"spnego": {NewSPNEGOClient, NewSPNEGO(ntlm)},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := handshake(c.client("admin", "DEMO", "Passw0rd!"), c.server.New()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkAccept measures only the server side: the client's tokens are prepared in advance.
func BenchmarkAccept(b *testing.B) {
	mech := testNTLM()
	negotiate, challenge, last := unhex(b, "4e544c4d5353500001000000358288e0"), unhex(b, vectorChallenge), unhex(b, vectorAuthenticate)
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := mech.New().Accept(negotiate); err != nil {
			b.Fatal(err)
		}
		if _, _, err := resume(b, mech, negotiate, challenge).Accept(last); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkMessage(b *testing.B) {
	const stub = 256
	key := [16]byte{1}
	flags := flagSign | flagSeal | flag128 | flagKeyExchange
	client, server := newNTLMContext(Identity{}, flags, key, true, false), newNTLMContext(Identity{}, flags, key, false, false)
	pdu := make([]byte, 24+stub+8, 512)
	end := 24 + stub
	b.Run("seal", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(stub)
		for b.Loop() {
			client.Seal(pdu, pdu, 24, end)
		}
	})
	client = newNTLMContext(Identity{}, flags, key, true, false)
	b.Run("seal and unseal", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(2 * stub)
		for b.Loop() {
			sig := client.Seal(pdu, pdu, 24, end)[len(pdu):]
			if err := server.Unseal(pdu, 24, end, sig); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkLookup(b *testing.B) {
	users, path := newUsers(b)
	addUser(b, users, "admin", "Passw0rd!")
	b.ReportAllocs()
	for b.Loop() {
		if _, ok := users.Lookup("admin", ""); !ok {
			b.Fatal(path)
		}
	}
}

// BenchmarkKerberosMessage is BenchmarkMessage with the keys of Kerberos.
func BenchmarkKerberosMessage(b *testing.B) {
	const stub = 256
	for _, etype := range []int32{etypeAES256, etypeAES128, etypeRC4} {
		b.Run(etypeName(etype), func(b *testing.B) {
			key, flags := testKey(etype), uint32(gssConf|gssInteg)
			client, err := newKrbContext(Identity{}, flags, key, 1, 2, true, new(sync.Pool))
			if err != nil {
				b.Fatal(err)
			}
			server, err := newKrbContext(Identity{}, flags, key, 1, 2, false, new(sync.Pool))
			if err != nil {
				b.Fatal(err)
			}
			client.SignHeaders(true)
			server.SignHeaders(true)
			pdu := make([]byte, 24+stub+8, 512)
			end := 24 + stub
			b.ReportAllocs()
			b.SetBytes(2 * stub)
			for b.Loop() {
				sig := client.Seal(pdu, pdu, 24, end)[len(pdu):]
				if err := server.Unseal(pdu, 24, end, sig); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
