package node

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/testnode"
)

// The servers listen on the static or leased address of the cluster name for as long as the machine
// has it. A new address takes effect when the resource restarts.
func TestAccessAddress(t *testing.T) {
	db := testnode.OpenDB(t)
	a := &accessPoint{db: db, log: zerolog.Nop(), open: map[netip.Addr]context.CancelFunc{}}
	here := netip.MustParseAddr("127.0.0.1")
	var ip, key registry.KeyID
	testnode.Update(t, db, func(tx *registry.Tx) error {
		name, err := tx.String(registry.Root, schema.ValNameResource)
		if err != nil {
			return err
		}
		key, _, err = tx.CreateKey(registry.Root, schema.KeyResources+`\`+name, nil)
		if err != nil {
			return err
		}
		address, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\ip`, nil)
		if err != nil {
			return err
		}
		ip, _, err = tx.CreateKey(address, schema.KeyParameters, nil)
		return errors.Join(err, tx.SetString(key, schema.ValDependencies, "([ip])"), tx.SetString(address, schema.ValType, "IP Address"))
	})
	for _, c := range []struct {
		dhcp            uint32
		address, leased string
		open            bool
	}{
		{0, "240.0.0.1", "127.0.0.1", false},
		{1, "240.0.0.1", "127.0.0.1", true},
		{1, "240.0.0.1", "240.0.0.2", true},
		{0, "240.0.0.1", "240.0.0.2", true},
	} {
		testnode.Update(t, db, func(tx *registry.Tx) error {
			return errors.Join(tx.SetDWord(ip, "EnableDhcp", c.dhcp), tx.SetString(ip, "DhcpAddress", c.leased), tx.SetString(ip, schema.ValAddress, c.address))
		})
		if err := a.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
		if open := a.open[here] != nil; open != c.open || len(a.open) > 1 {
			t.Errorf("%+v: it listens on %v", c, a.open)
		}
	}
	gone := netip.MustParseAddr("240.0.0.9")
	ended := false
	a.open[gone] = func() { ended = true }
	if err := a.reconcile(t.Context()); err != nil || !ended || a.open[gone] != nil {
		t.Errorf("%v: it listens on an address that the machine has no more", err)
	}
	testnode.Update(t, db, func(tx *registry.Tx) error { return tx.SetString(key, schema.ValDependencies, "") })
	if err := a.reconcile(t.Context()); err != nil || len(a.open) > 0 {
		t.Errorf("%v: it listens on %v, which is not the cluster's any more", err, a.open)
	}
}
