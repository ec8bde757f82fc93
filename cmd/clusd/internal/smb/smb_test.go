package smb

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/sd"
	"clusd/msrpc/auth"
)

func npamRequest(level uint32, session []byte) []byte {
	b := append(binary.BigEndian.AppendUint32(nil, uint32(npamHeaderSize+len(session))), npamMagic...)
	return append(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(b, level), level), session...)
}

func TestHandshake(t *testing.T) {
	for _, level := range []uint32{5, 7, 8} {
		r := bytes.NewBuffer(append(npamRequest(level, make([]byte, 700)), "next"...))
		if got, err := readNPAM(r); got != level || err != nil || r.String() != "next" {
			t.Errorf("level %d: got %d, %v, with %q left", level, got, err, r)
		}
	}
	for want, request := range map[string][]byte{
		"level 9":       npamRequest(9, nil),
		"1048588 bytes": npamRequest(7, make([]byte, maxNPAMRequest)),
		"invalid":       bytes.Repeat([]byte{1}, 20),
		"EOF":           npamRequest(7, make([]byte, 10))[:20],
	} {
		if _, err := readNPAM(bytes.NewReader(request)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	const reply = "00000020" + "4e50414d" + "08000000" + "08000000" + "0200ff05" + "00000000" + "0010000000000000" + "00000000"
	if got := hex.EncodeToString(npamReply(8)); got != reply {
		t.Errorf("reply %s", got)
	}
}

// bufferConn is a connection that reads what was written to it.
type bufferConn struct {
	net.Conn
	buf *bytes.Buffer
}

func (c bufferConn) Read(p []byte) (int, error)  { return c.buf.Read(p) }
func (c bufferConn) Write(p []byte) (int, error) { return c.buf.Write(p) }

func FuzzPipe(f *testing.F) {
	f.Add(append(npamRequest(7, []byte("session")), 0, 0, 3, 0, 'a', 'b', 'c'))
	f.Fuzz(func(t *testing.T, data []byte) {
		in := bytes.NewBuffer(slices.Clone(data))
		if _, err := readNPAM(in); err == nil {
			_, _ = io.Copy(io.Discard, &messageConn{Conn: bufferConn{buf: in}})
		}
		m := &messageConn{Conn: bufferConn{buf: new(bytes.Buffer)}}
		for part := range slices.Chunk(data, 5) {
			if n, err := m.Write(part); n != len(part) || err != nil {
				t.Fatal(n, err)
			}
		}
		if got, err := io.ReadAll(m); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("read %x, %v", got, err)
		}
	})
}

func FuzzEvent(f *testing.F) {
	f.Add([]byte(`  {"type": "Authentication", "Authentication": {"status": "NT_STATUS_WRONG_PASSWORD", "clientAccount": "ann", "workstation": null}}`))
	f.Add([]byte(`JSON Authorization: {"Authorization": {"authType": "krb5", "account": "other", "domain": "R"}}`))
	f.Fuzz(func(t *testing.T, line []byte) {
		e, _ := parseEvent(line)
		if r := e.refusal(); r != nil && len(r.User)+len(r.Domain)+len(r.Workstation) > 3*256 {
			t.Fatalf("the names were not truncated: %v", r)
		}
	})
}

func TestUsers(t *testing.T) {
	admins := []string{auth.SIDAdministrators}
	u := newUsers([]*auth.Account{
		{Name: "ann lee", SID: "S-1-5-21-1-2-3-1000", Groups: admins},
		{Name: "off", SID: "S-1-5-21-1-2-3-1001", Groups: admins, Disabled: true},
		{Name: "guest", SID: "S-1-5-21-1-2-3-1002"},
		{Name: "a\"\nu1 = x", SID: "S-1-5-21-1-2-3-1003", Groups: admins},
		{Name: "a*", SID: "S-1-5-21-1-2-3-1004", Groups: admins},
	}, sd.DefaultCluster())
	standIns := fmt.Sprintf("!allowed = %q\n!denied = %q\n", u.allowed.account.Name, u.denied.account.Name)
	if got, want := u.files()["usermap"], "!u1 = \"ann lee\"\n!u2 = \"guest\"\n"+standIns+"other = *\n"; got != want {
		t.Errorf("user name map:\n%s", got)
	}
	if got := u.valid(); got != "other u1 allowed" {
		t.Errorf("valid users = %s", got)
	}
	if next := newUsers(nil, nil).allowed.account; next.Name == u.allowed.account.Name || next.NTHash == u.allowed.account.NTHash {
		t.Error("two connections have the same stand-in")
	}
	for unix, want := range map[string]string{"u1": "ann lee", "u2": "guest", "u3": "", "other": "", "allowed": "", "ANONYMOUS LOGON": ""} {
		got := ""
		if found := u.find(unix); found != nil {
			got = found.id.User
		}
		if got != want {
			t.Errorf("%s: found %q", unix, got)
		}
	}
}

func TestConnectionLimits(t *testing.T) {
	s := &Server{conns: map[netip.Addr]int{}}
	from := func(n int) net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(n))} }
	var leave func()
	for i := range MaxConns {
		if leave = s.admit(from(i / maxConnsPerAddr)); leave == nil {
			t.Fatalf("connection %d was refused", i)
		}
		if i == maxConnsPerAddr-1 && s.admit(from(0)) != nil {
			t.Fatal("an address exceeded its limit")
		}
	}
	if s.admit(from(100)) != nil {
		t.Fatal("the server exceeded its limit")
	}
	if leave(); s.admit(from(100)) == nil {
		t.Fatal("a closed connection still counts")
	}
}
