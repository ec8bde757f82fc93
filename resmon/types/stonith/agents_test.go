//go:build system || long

package stonith

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
)

// These tests run Debian's agents against mocks.

func realDevice(t *testing.T, agent string, p types.Properties) Device {
	t.Helper()
	need.Programs(t, agent)
	info, err := readMetadata(filepath.Join(DefaultFolder, agent))
	if err != nil {
		t.Fatal(err)
	}
	return Device{info, p}
}

// mockSSH stands in for ssh and a host with libvirt that has the machines db1.example.com and Db2.
const mockSSH = `#!/bin/sh
cd "${0%/*}"
while printf '[EXPECT]# ' && read -r program verb machine; do
	case $program:$verb:$machine in
	quit:*) exit ;;
	*:domstate:db1.example.com | *:domstate:Db2) [ -e "$machine" ] && echo 'shut off' || echo running ;;
	*:destroy:*) touch "$machine" ;;
	*) echo "error: failed to get domain '$machine'" ;;
	esac
done
`

func TestVirshWithMockHost(t *testing.T) {
	ssh := filepath.Join(t.TempDir(), "ssh")
	if err := os.WriteFile(ssh, []byte(mockSSH), 0o700); err != nil {
		t.Fatal(err)
	}
	d := realDevice(t, "fence_virsh", types.Properties{
		Plugs: []string{"DB1=db1.example.com", "Db2", "DB3"}, "ip": "127.0.0.1", "username": "fencer", "identity_file": ssh, "ssh_path": ssh,
		"missing_as_off": "0", // the agent takes any value for true
	})
	if o, err := d.Off(t.Context(), "DB3", ""); err == nil || o.Sent {
		t.Errorf("a machine that the host does not know: got %+v, %v", o, err)
	}
	if off, err := d.IsOff(t.Context(), "DB2"); off || err != nil {
		t.Errorf("a running machine: got %v, %v", off, err)
	}
	if o, err := d.Off(t.Context(), "DB1", "DB2"); err != nil || o != (Outcome{Sent: true}) {
		t.Errorf("got %+v, %v", o, err)
	}
}

// mockVCenter has one machine, which it stops only after some questions.
type mockVCenter struct {
	mu       sync.Mutex
	state    string
	stopping int // the questions until it is off
}

func (v *mockVCenter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case strings.HasSuffix(r.URL.Path, "/session"):
		fmt.Fprint(w, `{"value": "session"}`)
	case strings.HasSuffix(r.URL.Path, "/power/stop"):
		v.stopping = 3
	default:
		if v.stopping--; v.stopping == 0 {
			v.state = "POWERED_OFF"
		}
		fmt.Fprintf(w, `{"value": [{"vm": "vm-1", "name": "n1", "power_state": %q}]}`, v.state)
	}
}

func TestVMwareWithMockVCenter(t *testing.T) {
	for _, c := range []struct {
		name, state, disable string
		fails                bool
		want                 Outcome
	}{
		{"slower than power_timeout", "POWERED_ON", "", false, Outcome{Sent: true}},
		{"the agent gives up", "POWERED_ON", "false", true, Outcome{Sent: true, Pending: true}},
		{"suspended", "SUSPENDED", "", false, Outcome{Sent: true, Suspended: true}},
	} {
		server := httptest.NewServer(&mockVCenter{state: c.state})
		host, port, _ := net.SplitHostPort(server.Listener.Addr().String())
		d := realDevice(t, "fence_vmware_rest", types.Properties{
			Plugs: []string{"n1"}, "ip": host, "ipport": port, "username": "fencer", "password": "word",
			"power_timeout": "1", "power_wait": "0", disableTimeout: c.disable,
		})
		if o, err := d.Off(t.Context(), "n1", "n2"); (err != nil) != c.fails || o != c.want {
			t.Errorf("%s: got %+v, %v", c.name, o, err)
		}
		server.Close()
	}
}

// The meta-data of fence_sbd has all actions of an agent that switches power.
func TestSBDIsRefused(t *testing.T) {
	if err := realDevice(t, "fence_sbd", nil).Type.Validate(nil); err == nil || !strings.Contains(err.Error(), "cannot prove a power-off") {
		t.Errorf("got %v", err)
	}
}
