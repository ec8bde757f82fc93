// Package testnode gives tests a cluster of processes (StartCluster), a node's database in their
// own process (OpenNode), and a way to wait for either (Wait).
package testnode

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
)

// Address returns the nth loopback address of this test process. Concurrent test processes use
// different ranges.
func Address(n int) string {
	return fmt.Sprintf("127.%d.%d.%d", 10+os.Getpid()>>8%80, 1+os.Getpid()%250, n)
}

// Port returns the port of a TCP listener.
func Port(l net.Listener) uint16 { return l.Addr().(*net.TCPAddr).AddrPort().Port() }

// MinimalConfig is the smallest valid clusd.yaml.
const MinimalConfig = "node:\n  name: n1\n  address: 127.0.0.1\n"

// ReadFile returns the contents of a file that must exist.
func ReadFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// OpenDB is OpenNode for the cluster C1 with the node N1.
func OpenDB(t *testing.T, interfaces ...clusdb.Interface) *clusdb.DB {
	t.Helper()
	return OpenNode(t, clusdb.FormOptions{Cluster: "C1", Node: "N1", Interfaces: interfaces, Addresses: []string{"10.0.0.1:3344"}})
}

// OpenNode opens a database from Form in the test's process. It serves until the test ends, and
// listens on no port.
func OpenNode(tb testing.TB, o clusdb.FormOptions) *clusdb.DB {
	tb.Helper()
	db, err := clusdb.Open(clusdb.Options{Dir: Form(tb, o), Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := db.Close(); err != nil {
			tb.Error(err)
		}
	})
	if err := db.WaitReady(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	return db
}

// Update runs a transaction that must succeed.
func Update(t *testing.T, db *clusdb.DB, fn func(tx *registry.Tx) error) {
	t.Helper()
	if err := db.Update(t.Context(), registry.Who{}, fn); err != nil {
		t.Fatal(err)
	}
}
