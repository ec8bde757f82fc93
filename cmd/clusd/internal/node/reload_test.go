package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/testkit/testnode"
)

// The new process is recognised even if its start time is earlier than that of the old one.
func TestReloadAfterClockWasSet(t *testing.T) {
	c := &config.Config{Dir: t.TempDir()}
	l, err := net.Listen("unix", c.ControlFile())
	if err != nil {
		t.Fatal(err)
	}
	before := time.Now()
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reply(w, status.Node{Status: clusdb.Status{Serving: true}, Started: before.Add(-2 * time.Hour)}, nil)
	})}
	served := make(chan error)
	go func() { served <- server.Serve(l) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err = awaitProgram(ctx, c, before); err != nil {
		t.Error(err)
	}
	if err = server.Close(); err != nil || !errors.Is(<-served, http.ErrServerClosed) {
		t.Error(err)
	}
}

// A reload may reuse the ports of the running node, but not a port that another process has at a
// new address.
func TestReloadPorts(t *testing.T) {
	here, there := netip.MustParseAddr(testnode.Address(49)), netip.MustParseAddr(testnode.Address(50))
	own, err := listen(here, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	leaves := ownSockets()
	taken, err := listen(there, portOf(own), "")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for address, code := range map[netip.Addr]int{here: exit.OK, there: exit.InUse} {
		c := &config.Config{NodeAddress: address, RPCPort: portOf(own)}
		if err := checkPortsFree(c, leaves); exit.Code(err) != code {
			t.Errorf("port %d of %s: %v", c.RPCPort, address, err)
		}
	}
}

// A binary that is too old for the cluster's command version is refused, because it would exit at
// every start.
func TestReloadOlder(t *testing.T) {
	c := &config.Config{NodeAddress: netip.MustParseAddr("127.0.0.1")}
	running := &status.Node{Program: "9.0"}
	running.Version = registry.KnownVersion + 1
	if err := checkReloadable(c, running); err != nil && strings.Contains(err.Error(), "too old") {
		t.Errorf("a node that has not got its database yet: %v", err)
	}
	running.Copies = make([]clusdb.CopyStatus, 1)
	if err := checkReloadable(c, running); exit.Code(err) != exit.Database || !strings.Contains(err.Error(), "install at least the running version, 9.0") {
		t.Errorf("%v", err)
	}
}
