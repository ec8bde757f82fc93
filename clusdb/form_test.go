package clusdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
)

var guid = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}`)

// dumpTree prints a key and its descendants. It sorts subkeys by their contents, because their
// GUIDs are random.
func dumpTree(tx *registry.Tx, id registry.KeyID, b *strings.Builder) error {
	if err := dumpKey(tx, id, b); err != nil {
		return err
	}
	var subs []string
	for k, err := range tx.SubKeys(id) {
		if err != nil {
			return err
		}
		var sub strings.Builder
		if err := dumpTree(tx, k.ID, &sub); err != nil {
			return err
		}
		subs = append(subs, sub.String())
	}
	slices.SortFunc(subs, func(a, b string) int {
		return strings.Compare(guid.ReplaceAllString(a, ""), guid.ReplaceAllString(b, ""))
	})
	b.WriteString(strings.Join(subs, ""))
	return nil
}

func dumpKey(tx *registry.Tx, id registry.KeyID, b *strings.Builder) error {
	path, err := tx.Path(id)
	if err != nil {
		return err
	}
	fmt.Fprintf(b, "[%s]\n", path)
	for v, err := range tx.Values(id) {
		if err != nil {
			return err
		}
		fmt.Fprintf(b, "  %s = %s\n", v.Name, printed(v))
	}
	return nil
}

func printed(v registry.Value) string {
	switch v.Type { //nolint:exhaustive // Form writes no others
	case registry.TypeSZ:
		return fmt.Sprintf("%q", registry.DecodeSZ(v.Data))
	case registry.TypeMultiSZ:
		return fmt.Sprintf("%q", registry.DecodeMultiSZ(v.Data))
	case registry.TypeDWord:
		return fmt.Sprintf("%#x", binary.LittleEndian.Uint32(v.Data))
	}
	return fmt.Sprintf("type %d, %x", v.Type, v.Data)
}

// TestForm checks the layout of a new cluster for several kinds of interface. The command "form"
// prints the contents of the keys that it names.
func TestForm(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, filepath.Join("testdata", "form"), func(t *testing.T, path string) {
		t.Helper()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			o := FormOptions{Cluster: "CLUS1", Node: "node1", Interfaces: []schema.Interface{}}
			var keys []string
			for _, a := range d.CmdArgs {
				switch a.Key {
				case "label":
					o.AdapterLabel = a.Vals[0]
				case "persona":
					var year int
					d.ScanArgs(t, "persona", &year)
					o.Version = schema.Personas()[year]
				case "keys":
					keys = a.Vals
				default:
					i := schema.Interface{Name: a.Key}
					for _, v := range a.Vals {
						i.Prefixes = append(i.Prefixes, netip.MustParsePrefix(v))
					}
					o.Interfaces = append(o.Interfaces, i)
				}
			}
			dir := t.TempDir()
			if err := Form(dir, o); err != nil {
				return err.Error() + "\n"
			}
			return layout(t, dir, keys)
		})
	})
}

// layout prints keys of a new database. GUIDs are numbered in order of appearance.
func layout(t *testing.T, dir string, keys []string) string {
	t.Helper()
	db, err := Open(Options{Dir: dir, Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	view(t, db, func(tx *registry.Tx) error {
		for _, name := range keys {
			if name == "root" { // its values and the names of the containers
				if err := dumpKey(tx, registry.Root, &b); err != nil {
					return err
				}
				for k, err := range tx.SubKeys(registry.Root) {
					if err != nil {
						return err
					}
					fmt.Fprintf(&b, "[%s]\n", k.Name)
				}
				continue
			}
			id, err := tx.OpenKey(registry.Root, name)
			if err != nil {
				return err
			}
			if err := dumpTree(tx, id, &b); err != nil {
				return err
			}
		}
		return nil
	})
	seen := map[string]string{}
	return guid.ReplaceAllStringFunc(b.String(), func(g string) string {
		if seen[g] == "" {
			seen[g] = fmt.Sprintf("guid%d", len(seen)+1)
		}
		return seen[g]
	})
}

// A new cluster has a network on any machine, even one with only a loopback interface.
func TestMachineForm(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := Form(dir, FormOptions{Cluster: "C", Node: "N"}); err != nil {
		t.Fatal(err)
	}
	out := layout(t, dir, []string{schema.KeyNetworks, schema.KeyNetworkInterfaces})
	for _, want := range []string{`Name = "Cluster Network 1"`, `Name = "N - Ethernet"`, `Network = "guid`} {
		if !strings.Contains(out, want) {
			t.Errorf("no %s in\n%s", want, out)
		}
	}
	own, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(own, func(a net.Addr) bool {
		p, ok := a.(*net.IPNet)
		return ok && strings.Contains(out, fmt.Sprintf("= %q\n", p.IP))
	}) {
		t.Errorf("none of the machine's addresses %v in\n%s", own, out)
	}
}

// Administrators and SYSTEM have full access to a new database, and all others have none.
func TestRootSecurity(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	view(t, db, func(tx *registry.Tx) error {
		id, err := tx.OpenKey(registry.Root, schema.KeyResourceTypes)
		if err != nil {
			return err
		}
		raw, from, err := tx.Security(id)
		if err != nil || from != registry.Root {
			return fmt.Errorf("from key %d: %w", from, err)
		}
		d, err := sd.Parse(raw)
		if err != nil {
			return err
		}
		if s, err := d.SDDL(); err != nil || s != sd.DefaultKeySDDL {
			return fmt.Errorf("descriptor %s: %w", s, err)
		}
		return nil
	})
	// A root key without a descriptor does not grant access to everyone.
	update(t, db, func(tx *registry.Tx) error { return tx.SetSecurity(registry.Root, nil) })
	view(t, db, func(tx *registry.Tx) error {
		raw, from, err := tx.Security(registry.Root)
		if err == nil && (from != 0 || len(raw) == 0) {
			err = errors.New("no default")
		}
		return err
	})
}
