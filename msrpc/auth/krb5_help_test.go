package auth

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// testKDC issues tickets like a domain controller.
type testKDC struct {
	realm    string
	services map[string]krbKey // by principal without realm
	now      time.Time
}

const testRealm = "CORP.EXAMPLE"

func newTestKDC(etype int32, services ...string) *testKDC {
	k := &testKDC{realm: testRealm, services: make(map[string]krbKey), now: time.Now()}
	for _, s := range services {
		k.services[s] = testKey(etype)
	}
	return k
}

func testKey(etype int32) krbKey {
	size := map[int32]int{etypeAES128: 16, etypeAES256: 32, etypeRC4: 16}[etype]
	return krbKey{etype: etype, value: make([]byte, size)}.newSubkey()
}

// keytab writes the keys of the services to a file and opens it.
func (k *testKDC) keytab(tb testing.TB) *Keytab {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "krb5.keytab")
	writeKeytab(tb, path, k.marshalKeytab(2))
	tab, err := OpenKeytab(path)
	if err != nil {
		tb.Fatal(err)
	}
	return tab
}

func writeKeytab(tb testing.TB, path string, data []byte) {
	tb.Helper()
	if err := os.WriteFile(path+".new", data, 0o600); err != nil {
		tb.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		tb.Fatal(err)
	}
}

func (k *testKDC) marshalKeytab(kvno byte) []byte {
	be := binary.BigEndian
	counted := func(b []byte, s string) []byte { return append(be.AppendUint16(b, uint16(len(s))), s...) }
	out := []byte{5, 2}
	for name, key := range k.services {
		parts := strings.Split(name, "/")
		e := counted(be.AppendUint16(nil, uint16(len(parts))), k.realm)
		for _, p := range parts {
			e = counted(e, p)
		}
		e = be.AppendUint32(be.AppendUint32(e, 1), uint32(k.now.Unix()))
		e = counted(be.AppendUint16(append(e, kvno), uint16(key.etype)), string(key.value))
		e = be.AppendUint32(e, uint32(kvno))
		out = append(be.AppendUint32(out, uint32(len(e))), e...)
		out = append(be.AppendUint32(out, 0xfffffffc), 0, 0, 0, 0) // a hole
	}
	return out
}

// ticketOptions customizes a test ticket.
type ticketOptions struct {
	client       string
	session      int32 // type of the session key
	start, end   time.Duration
	flags        byte
	pac          func(t *encTicket, service krbKey) []byte // nil: none
	kvno         uint32
	key          *krbKey // to encrypt with, instead of the service's
	named        string  // service in the ticket, instead of the true one
	clientRealm  string
	clientOffset time.Duration
}

func (k *testKDC) ticket(tb testing.TB, service string, o ticketOptions) ServiceTicket {
	tb.Helper()
	if o.client == "" {
		o.client = "alice"
	}
	if o.session == 0 {
		o.session = etypeAES256
	}
	if o.end == 0 {
		o.end = time.Hour
	}
	if o.clientRealm == "" {
		o.clientRealm = k.realm
	}
	key, session := k.services[service], testKey(o.session)
	enc := &encTicket{key: session, realm: o.clientRealm, client: principal{1, strings.Split(o.client, "/")}, authTime: k.now.Truncate(time.Second)}
	var pac []byte
	if o.pac != nil {
		pac = o.pac(enc, key)
	}
	b := newBuilder()
	b.in(appTag(tagEncTicket), func(b builder) {
		b.in(tagSequence, func(b builder) {
			b.in(ctxTag(0), func(b builder) { b.in(tagBitString, func(b builder) { b.AddBytes([]byte{0, o.flags, 0, 0, 0}) }) })
			b.key(1, session)
			b.text(ctxTag(2), enc.realm)
			b.principal(3, enc.client)
			b.in(ctxTag(4), func(b builder) { b.in(tagSequence, func(b builder) { b.int(0, 1); b.octets(1, nil) }) })
			b.stamp(5, enc.authTime)
			b.stamp(6, k.now.Add(o.start))
			b.stamp(7, k.now.Add(o.end))
			if pac != nil {
				b.in(ctxTag(10), func(b builder) { b.AddBytes(authData(tb, 1, authData(tb, adWin2kPAC, pac))) })
			}
		})
	})
	if o.key != nil {
		key = *o.key
	}
	sealed, err := key.encrypt(mustBytes(tb, b), usageTicket)
	if err != nil {
		tb.Fatal(err)
	}
	sealed.kvno = o.kvno
	if o.named == "" {
		o.named = service
	}
	outer := newBuilder()
	outer.in(appTag(tagTicket), func(b builder) {
		b.in(tagSequence, func(b builder) {
			b.int(0, krbVersion)
			b.text(ctxTag(1), k.realm)
			b.principal(2, principal{2, strings.Split(o.named, "/")})
			b.encrypted(3, sealed)
		})
	})
	return ServiceTicket{
		Ticket: mustBytes(tb, outer), Client: enc.client.parts, ClientRealm: enc.realm, EType: session.etype, Key: session.value,
		Now: func() time.Time { return k.now.Add(o.clientOffset) },
	}
}

func mustBytes(tb testing.TB, b builder) []byte {
	tb.Helper()
	out, err := b.Bytes()
	if err != nil {
		tb.Fatal(err)
	}
	return out
}

// authData is AuthorizationData with one element.
func authData(tb testing.TB, kind int64, data []byte) []byte {
	tb.Helper()
	b := newBuilder()
	b.in(tagSequence, func(b builder) {
		b.in(tagSequence, func(b builder) { b.int(0, kind); b.octets(1, data) })
	})
	return mustBytes(tb, b)
}

// testLogon returns a KERB_VALIDATION_INFO for RID 1105, with groups in its own domain, another
// domain and a resource domain.
func testLogon(rids ...uint32) []byte {
	le := binary.LittleEndian
	b := append([]byte{1, 0x10, 8, 0, 0xcc, 0xcc, 0xcc, 0xcc}, make([]byte, 8)...)
	ref := uint32(0x20000)
	pointer := func(there bool) {
		if there {
			ref += 4
			b = le.AppendUint32(b, ref)
		} else {
			b = le.AppendUint32(b, 0)
		}
	}
	name := func(s string) {
		b = le.AppendUint16(le.AppendUint16(b, uint16(2*len(s))), uint16(2*len(s)))
		pointer(s != "")
	}
	text := func(s string) {
		b = le.AppendUint32(le.AppendUint32(le.AppendUint32(b, uint32(len(s))), 0), uint32(len(s)))
		b = append(b, utf16le(s)...)
		for len(b)%4 != 0 {
			b = append(b, 0)
		}
	}
	sid := func(subs ...uint32) {
		b = le.AppendUint32(b, uint32(len(subs)))
		b = append(b, 1, byte(len(subs)), 0, 0, 0, 0, 0, 5)
		for _, s := range subs {
			b = le.AppendUint32(b, s)
		}
	}
	pointer(true)
	b = append(b, make([]byte, 48)...)
	for _, s := range []string{"alice", "", "", "", "", ""} {
		name(s)
	}
	b = le.AppendUint32(b, 0) // counts
	b = le.AppendUint32(le.AppendUint32(b, 1105), 513)
	b = le.AppendUint32(b, uint32(len(rids)))
	pointer(true)
	b = le.AppendUint32(b, logonExtraSIDs|logonResourceGroups)
	b = append(b, make([]byte, 16)...)
	name("DC")
	name("CORP")
	pointer(true)
	b = append(b, make([]byte, 40)...)
	b = le.AppendUint32(b, 1)
	pointer(true)
	pointer(true)
	b = le.AppendUint32(b, 1)
	pointer(true)
	text("alice")
	b = le.AppendUint32(b, uint32(len(rids)))
	for _, r := range rids {
		b = le.AppendUint32(le.AppendUint32(b, r), 7)
	}
	text("DC")
	text("CORP")
	sid(21, 1, 2, 3)
	b = le.AppendUint32(b, 1)
	pointer(true)
	b = le.AppendUint32(b, 7)
	sid(21, 7, 8, 9, 519)
	sid(21, 4, 5, 6)
	b = le.AppendUint32(b, 1)
	return le.AppendUint32(le.AppendUint32(b, 1110), 7)
}

// makePAC signs logon information and client info for a ticket.
func makePAC(tb testing.TB, logon []byte, client string, ticket *encTicket, key krbKey) []byte {
	tb.Helper()
	le := binary.LittleEndian
	info := le.AppendUint64(nil, filetime(ticket.authTime))
	info = append(le.AppendUint16(info, uint16(2*len(client))), utf16le(client)...)
	kind := map[int32]uint32{etypeRC4: 0xffffff76, etypeAES128: 15, etypeAES256: 16}[key.etype]
	signature := append(le.AppendUint32(nil, kind), make([]byte, pacSignatures[kind].size)...)
	const kdcKind, kdcSize = 20, 24 // the domain's key has a newer type than the service's
	buffers := []struct {
		kind uint32
		data []byte
	}{{pacLogonInfo, logon}, {pacClientInfo, info}, {pacServerSignature, signature}, {7, append(le.AppendUint32(nil, kdcKind), make([]byte, kdcSize)...)}}
	pac := le.AppendUint32(le.AppendUint32(nil, uint32(len(buffers))), 0)
	offset := 8 + 16*len(buffers)
	var body []byte
	at, kdcAt := 0, 0
	for _, b := range buffers {
		pac = le.AppendUint64(le.AppendUint32(le.AppendUint32(pac, b.kind), uint32(len(b.data))), uint64(offset+len(body)))
		if b.kind == pacServerSignature {
			at = offset + len(body) + 4
		}
		kdcAt = offset + len(body) + 4 // the last one
		body = append(body, b.data...)
		for len(body)%8 != 0 {
			body = append(body, 0)
		}
	}
	pac = append(pac, body...)
	lib, err := cipherOf(key)
	if err != nil {
		tb.Fatal(err)
	}
	sum, err := lib.GetChecksumHash(key.value, pac, usagePAC)
	if err != nil {
		tb.Fatal(err)
	}
	copy(pac[at:], sum)
	copy(pac[kdcAt:], bytes.Repeat([]byte{0xa5}, kdcSize)) // the checksum treats these bytes as zero
	return pac
}

// domainPAC is the PAC of alice, in the groups with those RIDs.
func domainPAC(tb testing.TB, rids ...uint32) func(*encTicket, krbKey) []byte {
	tb.Helper()
	return func(ticket *encTicket, key krbKey) []byte {
		return makePAC(tb, testLogon(rids...), "alice", ticket, key)
	}
}
