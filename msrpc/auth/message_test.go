package auth

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// gssClient is the client side of Kerberos without DCE style.
type gssClient struct {
	ticket  ServiceTicket
	flags   uint32
	channel []byte
	oneWay  bool // does not ask for an AP-REP
}

const gssTestSeq = 77

func newGSSClient(tb testing.TB, k *testKDC, session int32) *gssClient {
	tb.Helper()
	ticket := k.ticket(tb, testService, ticketOptions{session: session, pac: domainPAC(tb)})
	return &gssClient{ticket: ticket, flags: krbClientFlags &^ gssDCEStyle}
}

func checked[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (c *gssClient) request() []byte {
	key := krbKey{c.ticket.EType, c.ticket.Key}
	var hash [gssBindings]byte
	if c.channel != nil {
		hash = channelHash(c.channel)
	}
	sum := append(binary.LittleEndian.AppendUint32(nil, gssBindings), hash[:]...)
	a := authenticator{
		realm: c.ticket.ClientRealm, client: principal{1, c.ticket.Client}, checksumType: checksumGSS,
		checksum: binary.LittleEndian.AppendUint32(sum, c.flags), time: c.ticket.Now().UTC().Truncate(time.Second),
		subkey: key.newSubkey(), seq: gssTestSeq,
	}
	req := checked(marshalAPReq(c.ticket.Ticket, checked(key.encrypt(checked(a.marshal()), usageAuthenticator))))
	if c.oneWay {
		req = bytes.Replace(req, []byte{3, 5, 0, 0x20, 0, 0, 0}, []byte{3, 5, 0, 0, 0, 0, 0}, 1)
	}
	return checked(addGSSHeader(1, req))
}

// context returns the client's context and the server's subkey.
func (c *gssClient) context(reply []byte) (*krbContext, krbKey) {
	_, apRep, _ := bytes.Cut(reply, []byte(oidKrb5+"\x02\x00"))
	plain := checked(krbKey{c.ticket.EType, c.ticket.Key}.decrypt(checked(parseAPRep(apRep)), usageAPRep))
	r := checked(parseEncAPRep(plain))
	return checked(newKrbContext(Identity{}, c.flags, r.subkey, gssTestSeq, r.seq, true, new(sync.Pool))), r.subkey
}

// The library's encryption, which shares no code with cfxSealer, makes and opens the tokens.
func TestWrapTokens(t *testing.T) {
	for _, session := range []int32{etypeAES128, etypeAES256} {
		k := newTestKDC(etypeAES256, testService)
		client := newGSSClient(t, k, session)
		server := NewMessageAcceptor(NewSPNEGO(testKerberos(t, k)), MessageOptions{Seal: true})
		reply, done, err := server.Accept(client.request())
		if err != nil || !done {
			t.Fatal(done, err)
		}
		_, key := client.context(reply)
		sealer := checked(NewSealer(server.Context()))
		for n := range 70 {
			msg, ec, rrc := bytes.Repeat([]byte{byte(n)}, n), n%3*8, n%5*14
			header := binary.BigEndian.AppendUint64([]byte{5, 4, cfxSealed | cfxSubkey, 0xff, 0, byte(ec), 0, 0}, uint64(gssTestSeq+n))
			text := checked(key.encrypt(slices.Concat(msg, make([]byte, ec), header), usageInitiatorSeal)).content
			turn := len(text) - rrc%len(text)
			text, header[7] = slices.Concat(text[turn:], text[:turn]), byte(rrc)
			changed := bytes.Clone(text)
			changed[n%len(text)] ^= 1
			if _, err = sealer.Unwrap(header, changed); !errors.Is(err, ErrSignature) {
				t.Fatalf("a changed message of %d bytes: %v", n, err)
			}
			if got := checked(sealer.Unwrap(header, text)); !bytes.Equal(got, msg) {
				t.Fatalf("%d bytes: %x", n, got)
			}
			if _, err = sealer.Unwrap(header, text); !errors.Is(err, ErrSignature) {
				t.Fatalf("a replay: %v", err)
			}
			data := bytes.Clone(msg)
			header = sealer.Wrap(data)
			text = slices.Concat(header[cfxHeader+cfxRRC:], data, header[cfxHeader:cfxHeader+cfxRRC])
			if got := checked(key.decrypt(encrypted{etype: session, content: text}, usageAcceptorSeal)); !bytes.Equal(got[:len(got)-cfxHeader], msg) {
				t.Fatalf("wrapped %x, opened %x", msg, got)
			}
		}
	}
}

func TestMessageKerberosRules(t *testing.T) {
	here := []byte("tls-server-end-point:here")
	for name, tt := range map[string]struct {
		options MessageOptions
		change  func(*gssClient)
		want    string
	}{
		"DCE style":        {MessageOptions{}, func(c *gssClient) { c.flags |= gssDCEStyle }, "only for RPC"},
		"one way, sealed":  {MessageOptions{Seal: true}, func(c *gssClient) { c.oneWay = true }, "mutual authentication"},
		"one way over TLS": {MessageOptions{Channel: here}, func(c *gssClient) { c.oneWay, c.channel = true, here }, ""},
		"no bindings":      {MessageOptions{Channel: here}, func(*gssClient) {}, "not bound"},
		"other bindings":   {MessageOptions{Channel: here}, func(c *gssClient) { c.channel = []byte("there") }, "not bound"},
	} {
		k := newTestKDC(etypeAES256, testService)
		client := newGSSClient(t, k, etypeAES256)
		tt.change(client)
		_, done, err := NewMessageAcceptor(testKerberos(t, k), tt.options).Accept(client.request())
		if done != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, %v", name, done, err)
		}
	}
	k := newTestKDC(etypeAES256, testService)
	if _, _, err := testKerberos(t, k).New().Accept(newGSSClient(t, k, etypeAES256).request()); !errors.Is(err, ErrLogonFailed) {
		t.Errorf("RPC without DCE style: %v", err)
	}
	server := NewMessageAcceptor(testKerberos(t, k), MessageOptions{Seal: true})
	if _, _, err := server.Accept(newGSSClient(t, k, etypeRC4).request()); err != nil {
		t.Fatal(err)
	}
	if _, err := NewSealer(server.Context()); err == nil {
		t.Error("a sealer with an RC4 key")
	}
}

func TestKerberosAsSecondChoiceNeedsTheMIC(t *testing.T) {
	for _, sendMIC := range []bool{true, false} {
		k := newTestKDC(etypeAES256, testService)
		client := newGSSClient(t, k, etypeAES256)
		server := NewMessageAcceptor(NewSPNEGO(testKerberos(t, k)), MessageOptions{Seal: true})
		list := checked(mechList(oidNTLM, oidKrb5))
		if _, _, err := server.Accept(checked(marshalInit(list, nil))); err != nil {
			t.Fatal(err)
		}
		reply, done, err := server.Accept(checked((&negTokenResp{state: stateIncomplete, token: client.request()}).marshal()))
		if err != nil || done {
			t.Fatal(done, err)
		}
		resp := checked(parseResp(reply))
		ctx, _ := client.context(resp.token)
		if err = ctx.checkListMIC(list, resp.mic); err != nil {
			t.Fatal(err)
		}
		last := negTokenResp{state: stateCompleted}
		if sendMIC {
			last.mic = ctx.listMIC(list)
		}
		if _, done, err = server.Accept(checked(last.marshal())); done != sendMIC {
			t.Errorf("with MIC %v: %v, %v", sendMIC, done, err)
		}
	}
}

func TestMessageNTLMRules(t *testing.T) {
	ntlm := testNTLM()
	ntlm.AllowUnsealedAnonymous = true
	for client, reason := range map[Initiator]Reason{NewNTLMClient("", "", ""): ReasonAnonymous, NewSPNEGOClient("any", "", "any"): ReasonChannel} {
		err := handshake(client, NewMessageAcceptor(NewSPNEGO(ntlm), MessageOptions{Channel: []byte("here")}))
		if logon, ok := errors.AsType[*LogonError](err); !ok || logon.Reason != reason {
			t.Errorf("got %v, want %s", err, reason)
		}
	}
}

func FuzzUnwrap(f *testing.F) {
	key := testKey(etypeAES256)
	f.Add([]byte("\x05\x04\x06\xff\x00\x00\x00\x1c\x00\x00\x00\x00\x00\x00\x00\x00"), make([]byte, 60))
	f.Fuzz(func(t *testing.T, header, data []byte) {
		ctx := checked(newKrbContext(Identity{}, krbClientFlags, key, 0, 0, false, new(sync.Pool)))
		if _, err := checked(NewSealer(ctx)).Unwrap(header, data); err == nil {
			t.Error("accepted without the key")
		}
	})
}
