package auth

import (
	"bytes"
	"context"
	"testing"

	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"
	"github.com/oiweiwei/go-msrpc/ssp/ntlm"
	"github.com/oiweiwei/go-msrpc/ssp/spnego"
)

// foreign adapts go-msrpc's client to Initiator and Context, as an independent check of the
// acceptors.
type foreign struct {
	ctx context.Context
	// once is false until the first token has been created.
	once bool
}

func foreignClient(user, password string, mech gssapi.MechanismFactory, level gssapi.Cap) *foreign {
	return foreignWith(user, password, mech, level, ntlm.NewConfig())
}

func foreignWith(user, password string, mech gssapi.MechanismFactory, level gssapi.Cap, cfg *ntlm.Config) *foreign {
	ctx := gssapi.NewSecurityContext(context.Background(),
		gssapi.WithCredential(credential.NewFromPassword(user, password)),
		gssapi.WithMechanismFactory(ssp.NTLM, cfg), gssapi.WithMechanismFactory(ssp.SPNEGO),
		gssapi.WithMechanismType(mech.Type()), gssapi.WithRequest(level), ssp.WithNTLM(cfg),
		ssp.WithSPNEGO(&spnego.Config{MechanismsList: []gssapi.MechanismFactory{ssp.NTLM}}))
	return &foreign{ctx: ctx}
}

func (f *foreign) Context() Context { return nil }

func (f *foreign) Init(token []byte) (reply []byte, done bool, err error) {
	if !f.once {
		token, f.once = nil, true
	}
	tok, err := gssapi.InitSecurityContext(f.ctx, &gssapi.Token{Payload: token})
	if err != nil {
		return nil, false, err
	}
	return tok.Payload, gssapi.IsComplete(f.ctx), nil
}

// parts splits a PDU into the payloads that the library expects.
func (f *foreign) parts(pdu []byte, stubOff, stubEnd int) []*gssapi.PayloadEx {
	return []*gssapi.PayloadEx{
		{Capabilities: gssapi.Integrity, Payload: pdu[:stubOff]},
		{Capabilities: gssapi.Integrity | gssapi.Confidentiality, Payload: pdu[stubOff:stubEnd]},
		{Capabilities: gssapi.Integrity, Payload: pdu[stubEnd:]},
	}
}

func (f *foreign) seal(t *testing.T, pdu []byte, stubOff, stubEnd int) []byte {
	t.Helper()
	out, err := gssapi.WrapEx(f.ctx, &gssapi.MessageTokenEx{Payloads: f.parts(pdu, stubOff, stubEnd)})
	if err != nil {
		t.Fatal(err)
	}
	return out.Signature
}

// unseal decrypts in place and returns the signature that the library expects, because the library
// does not compare it.
func (f *foreign) unseal(t *testing.T, pdu []byte, stubOff, stubEnd int, sig []byte) []byte {
	t.Helper()
	out, err := gssapi.UnwrapEx(f.ctx, &gssapi.MessageTokenEx{Payloads: f.parts(pdu, stubOff, stubEnd), Signature: bytes.Clone(sig)})
	if err != nil {
		t.Fatal(err)
	}
	return out.Signature
}

const foreignPrivacy = gssapi.Integrity | gssapi.ReplayDetection | gssapi.Sequencing | gssapi.Confidentiality

func TestGoMSRPCClient(t *testing.T) {
	ntlmMech := testNTLM()
	for name, c := range map[string]struct {
		mech   gssapi.MechanismFactory
		server Acceptor
	}{
		"ntlm":   {ssp.NTLM, ntlmMech.New()},
		"bare":   {ssp.NTLM, NewSPNEGO(ntlmMech).New()},
		"spnego": {ssp.SPNEGO, NewSPNEGO(ntlmMech).New()},
	} {
		t.Run(name, func(t *testing.T) {
			client := foreignClient(`WORKGROUP\admin`, "Passw0rd!", c.mech, foreignPrivacy)
			if err := handshake(client, c.server); err != nil {
				t.Fatal(err)
			}
			if id := c.server.Context().Identity(); id.User != "admin" || id.Domain != "WORKGROUP" || id.SID != testSID {
				t.Errorf("identity %+v", id)
			}
			if !c.server.Context().Allows(LevelPrivacy) {
				t.Error("privacy is not allowed")
			}
			for i := range 4 {
				foreignRequest(t, client, c.server.Context(), i)
				foreignResponse(t, client, c.server.Context(), i)
			}
		})
	}
}

func foreignRequest(t *testing.T, client *foreign, server Context, i int) {
	t.Helper()
	plain := bytes.Repeat([]byte{byte(i), 7, 9}, 30)
	pdu := bytes.Clone(plain)
	sig := client.seal(t, pdu, 24, 80)
	if err := server.Unseal(pdu, 24, 80, sig); err != nil || !bytes.Equal(pdu, plain) {
		t.Fatalf("request %d: %v, equal %v", i, err, bytes.Equal(pdu, plain))
	}
}

func foreignResponse(t *testing.T, client *foreign, server Context, i int) {
	t.Helper()
	plain := bytes.Repeat([]byte{3, byte(i)}, 45)
	pdu := bytes.Clone(plain)
	sig := server.Seal(nil, pdu, 24, 80)
	if expected := client.unseal(t, pdu, 24, 80, sig); !bytes.Equal(expected, sig) || !bytes.Equal(pdu, plain) {
		t.Fatalf("response %d: signature %x, the library expects %x, equal %v", i, sig, expected, bytes.Equal(pdu, plain))
	}
}

func TestGoMSRPCClientSigningOnly(t *testing.T) {
	client := foreignClient(`admin`, "Passw0rd!", ssp.NTLM, gssapi.Integrity|gssapi.ReplayDetection|gssapi.Sequencing)
	server := testNTLM().New()
	if err := handshake(client, server); err != nil {
		t.Fatal(err)
	}
	ctx := server.Context()
	if ctx.Allows(LevelPrivacy) || !ctx.Allows(LevelIntegrity) {
		t.Error("a client that asked for integrity has it and no more")
	}
	pdu := bytes.Repeat([]byte{1, 2, 3}, 30)
	sig := client.seal(t, pdu, 24, 80) // does not encrypt
	if err := ctx.Verify(pdu, 24, 80, sig); err != nil {
		t.Error(err)
	}
}

func TestGoMSRPCClientRefused(t *testing.T) {
	for _, c := range []struct {
		user, password string
		cfg            *ntlm.Config
		reason         Reason
	}{
		{"admin", "wrong", ntlm.NewConfig(), ReasonWrongPassword},
		{"other", "Passw0rd!", ntlm.NewConfig(), ReasonUnknownUser},
		{"admin", "Passw0rd!", ntlm.NewConfigFromAuthLevel(ntlm.NTLMv1WithESS), ReasonNTLMv1},
		{"admin", "Passw0rd!", ntlm.NewConfigFromAuthLevel(ntlm.LMv1AndNTLMv1WithESS), ReasonNTLMv1},
		{"admin", "Passw0rd!", ntlm.NewConfigFromAuthLevel(ntlm.LMv1AndNTLMv1), ReasonWeak},
	} {
		for _, mech := range []gssapi.MechanismFactory{ssp.NTLM, ssp.SPNEGO} {
			server := NewSPNEGO(testNTLM()).New()
			wantReason(t, handshake(foreignWith(c.user, c.password, mech, foreignPrivacy, c.cfg), server), c.reason)
		}
	}
}
