//go:build system || long

package clients

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
)

// Wireshark's dissectors decode the server's traffic, which they decrypt with the password.
func TestTsharkSessions(t *testing.T) {
	login := user + "%" + password
	tests := []struct {
		name     string
		password string // "": not decrypted
		run      func(address string) (string, error)
		want     []string
	}{
		{"rpcclient-ntlm", password, func(address string) (string, error) {
			return rpcclient(t, binding(address, "seal", "ntlm"), login, "clusapi_get_cluster_name; clusapi_create_enum 1")
		}, []string{"NTLMSSP_CHALLENGE", "GetClusterName response", clusterName, "CreateEnum response"}},
		{"rpcclient-spnego", password, func(address string) (string, error) {
			return rpcclient(t, binding(address, "seal", "spnego"), login, "clusapi_get_cluster_version2; clusapi_open_cluster")
		}, []string{"negTokenTarg", "GetClusterVersion2 response", "OpenCluster response"}},
		{"rpcclient-sign", password, func(address string) (string, error) {
			out, err := rpcclient(t, binding(address, "sign", "ntlm"), login, "clusapi_open_cluster")
			if err == nil {
				t.Error("served without privacy")
			}
			return out, nil
		}, []string{"Fault:", "nca_s_fault_access_denied"}},
		// Wireshark's ClusAPI dissector does not support NDR64.
		{"smbtorture-ndr64", "", func(address string) (string, error) {
			return output(t, "/usr/bin/smbtorture", "--configfile=/dev/null", binding(address, "seal", "ndr64"), "-U", login,
				"rpc.clusapi.node.OpenNode")
		}, []string{"Negotiate ACK", "Transfer Syntax: 64bit NDR", "Encrypted stub data"}},
		{"smbtorture-mapper", password, func(address string) (string, error) {
			return output(t, "/usr/bin/smbtorture", "--configfile=/dev/null", binding(address, "135"), "-U", login,
				"rpc.epmapper.epmapper.Lookup_simple", "rpc.epmapper.epmapper.Map_simple")
		}, []string{"Lookup response", "Map response"}},
		// Wireshark confuses the two security contexts of this connection.
		{"impacket-alter", "", func(address string) (string, error) {
			return output(t, "/usr/bin/python3", "testdata/alter.py", address, demo.epm, demo.rpc, user, password)
		}, []string{"Alter_context_resp", "Encrypted stub data"}},
		{"impacket-lookup", password, func(address string) (string, error) {
			return output(t, "/usr/bin/python3", "testdata/lookup.py", address, demo.epm, demo.rpc, user, password)
		}, []string{"Lookup response", "Map response", "CLUSAPI"}},
		// Wireshark loses its position in the key stream when this client sends fragments.
		{"gomsrpc-fragments", "", func(address string) (string, error) {
			echoValue(t, address, 20_000, dcerpc.WithNDR20())
			return "", nil
		}, []string{"Fragment: 1st", "Fragment: Mid", "Fragment: Last", "Encrypted stub data"}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := newRecorder(t)
			if out, err := tt.run(r.address); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			text := r.dissect(t, tt.password)
			for _, bad := range []string{"Malformed", "Expert Info (Error", "Undecoded", "Long frame"} {
				if i := strings.Index(text, bad); i >= 0 {
					t.Errorf("%s:\n%s", bad, text[max(0, i-3000):min(len(text), i+500)])
				}
			}
			for _, want := range tt.want {
				if !strings.Contains(text, want) {
					t.Errorf("no %q in the dissection:\n%s", want, text[:min(len(text), 20000)])
				}
			}
		})
	}
}

// recorder is a relay that records the traffic to the cluster. It listens on the same ports at
// another address.
type recorder struct {
	address   string
	listeners []net.Listener
	work      sync.WaitGroup
	mu        sync.Mutex
	sessions  []*bytes.Buffer // one line per PDU: direction, then bytes in hex
}

func newRecorder(t *testing.T) *recorder {
	t.Helper()
	r := &recorder{address: demo.address[:strings.LastIndexByte(demo.address, '.')] + ".2"}
	for _, port := range []string{demo.epm, demo.rpc} {
		l, err := net.Listen("tcp", net.JoinHostPort(r.address, port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		r.listeners = append(r.listeners, l)
		r.work.Go(func() {
			if err := r.accept(l, net.JoinHostPort(demo.address, port)); !errors.Is(err, net.ErrClosed) {
				t.Error(err)
			}
		})
	}
	return r
}

// accept relays connections to target until the listener is closed.
func (r *recorder) accept(l net.Listener, target string) error {
	for {
		client, err := l.Accept()
		if err != nil {
			return err
		}
		server, err := net.Dial("tcp", target)
		if err != nil {
			client.Close()
			return err
		}
		session := &bytes.Buffer{}
		r.mu.Lock()
		r.sessions = append(r.sessions, session)
		r.mu.Unlock()
		r.work.Go(func() { r.relay(session, '>', server, client) })
		r.work.Go(func() { r.relay(session, '<', client, server) })
	}
}

// relay copies from one side to the other until either closes. It records each PDU as a separate
// packet, because Wireshark decrypts only one PDU per packet.
func (r *recorder) relay(session *bytes.Buffer, direction byte, to, from net.Conn) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 1<<16)
	for {
		pdu, err := readPDU(from, buf)
		if err != nil {
			return
		}
		r.mu.Lock()
		fmt.Fprintf(session, "%c %s\n", direction, hex.EncodeToString(pdu))
		r.mu.Unlock()
		if _, err := to.Write(pdu); err != nil {
			return
		}
	}
}

// readPDU reads one PDU, whose length is in bytes 8 and 9.
func readPDU(from io.Reader, buf []byte) ([]byte, error) {
	const header = 16
	if _, err := io.ReadFull(from, buf[:header]); err != nil {
		return nil, err
	}
	size := max(header, int(binary.LittleEndian.Uint16(buf[8:])))
	_, err := io.ReadFull(from, buf[header:size])
	return buf[:size], err
}

// dissect ends the recording and returns tshark's view of what the server sent.
func (r *recorder) dissect(t *testing.T, password string) string {
	t.Helper()
	for _, l := range r.listeners {
		l.Close()
	}
	r.work.Wait()
	if len(r.sessions) == 0 {
		t.Fatal("nothing was recorded")
	}
	var all strings.Builder
	for i, session := range r.sessions {
		text := filepath.Join(t.TempDir(), fmt.Sprintf("session%d.txt", i))
		if err := os.WriteFile(text, session.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		capture := text + ".pcapng"
		if out, err := output(t, "/usr/bin/text2pcap", "-q", "-r", `^(?<dir>[<>]) (?<data>[0-9a-f]+)$`,
			"-4", "10.0.0.1,10.0.0.2", "-T", "135,40000", text, capture); err != nil {
			t.Fatalf("text2pcap: %v\n%s", err, out)
		}
		out, err := output(t, "/usr/bin/tshark", "-r", capture, "-Y", "ip.src == 10.0.0.1", "-P", "-V",
			"-o", "ntlmssp.nt_password:"+password)
		if err != nil {
			t.Fatalf("tshark: %v\n%s", err, out)
		}
		all.WriteString(out)
	}
	return all.String()
}
