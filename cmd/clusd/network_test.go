//go:build system || long

package main

import (
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/internal/testkit/need"
)

// A node announces the addresses of its adapters, except for resource addresses and adapters
// without a link.
func TestPeerAddresses(t *testing.T) {
	need.Root(t, "to create a network namespace")
	need.Programs(t, "ip", "unshare")
	config, dir := testNode(t, "10.0.0.1")
	const script = `ip link add eth0 type veth peer name far0 && ip link set far0 up && ip link set eth0 up
ip addr add 10.0.0.1/24 dev eth0 && ip addr add 10.0.0.100/32 dev eth0 preferred_lft 0
ip link add eth1 type veth peer name far1 && ip link set far1 up && ip link set eth1 up && ip addr add 10.1.0.1/24 dev eth1
ip link add eth2 type veth peer name far2 && ip link set eth2 up && ip addr add 10.2.0.1/24 dev eth2
exec "$0" form --name c1 --config "$1"`
	if out, err := exec.Command("unshare", "--net", "sh", "-ec", script, program, config).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	db, err := clusdb.Open(clusdb.Options{Dir: filepath.Join(dir, "db"), Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		t.Fatal(err)
	}
	s, err := db.Status()
	if err = errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if got, want := s.Copies[0].Addresses, []string{"10.0.0.1:3344", "10.1.0.1:3344"}; !slices.Equal(got, want) {
		t.Errorf("the node is to be reached at %q, want %q", got, want)
	}
}
