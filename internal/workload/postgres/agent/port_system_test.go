//go:build system || long

package agent_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

// PostgreSQL would start with IPv6 alone, and the other program would answer its clients on IPv4.
func TestPortOfAnotherProgramIsRefused(t *testing.T) {
	t.Parallel()
	a := newCluster(t, 1, nil).nodes[0]
	other, err := net.Listen("tcp4", fmt.Sprintf("%s:%d", a.address, a.port))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	want := fmt.Sprintf("port %d is in use", a.port)
	if err = a.tryStart(); err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("the start returned %v, want %q", err, want)
	}
}
