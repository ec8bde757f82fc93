package clusdb

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// TestSetInterfaces checks networks and interfaces as adapters are added, removed and changed. Each
// command of the scripts prints the resulting state.
//
// "node" sets a node's adapters, each with prefixes and the options gateway, routed, dhcp, down or a
// speed in Mbit/s. "set" sets values of a network. "keys" creates a client's key below each network
// and interface. "addresses" prints a node's addresses. "later" lets a day pass for removed
// networks.
func TestSetInterfaces(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, filepath.Join("testdata", "networks"), func(t *testing.T, path string) {
		t.Helper()
		db, adapters := opened(t, formed(t)), map[uint32][]schema.Interface{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			changed := false
			update(t, db, func(tx *registry.Tx) (err error) {
				switch d.Cmd {
				case "node":
					changed, err = setAdapters(t, tx, d, adapters)
				case "set":
					changed, err = true, setNetwork(tx, d)
				case "keys":
					changed, err = true, makeKeys(tx)
				case "addresses":
					changed, err = SetPeerAddresses(tx, 1, d.CmdArgs[0].Vals)
				case "later":
					err = ageGone(tx)
				}
				return err
			})
			return fmt.Sprintf("changed: %t\n%s", changed, networkTable(t, db))
		})
	})
}

func setAdapters(t *testing.T, tx *registry.Tx, d *datadriven.TestData, adapters map[uint32][]schema.Interface) (bool, error) {
	t.Helper()
	var node uint32
	d.ScanArgs(t, "id", &node)
	var list []schema.Interface
	for _, a := range d.CmdArgs {
		if a.Key == "id" {
			continue
		}
		i := schema.Interface{Name: a.Key}
		for _, v := range a.Vals {
			switch v {
			case "gateway":
				i.Gateway = true
			case "routed":
				i.Router = netip.MustParseAddr("10.128.0.1")
			case "dhcp":
				i.DHCP = true
			case "down":
				i.Down = true
			case "10000":
				i.Speed = 10000
			default:
				i.Prefixes = append(i.Prefixes, netip.MustParsePrefix(v))
			}
		}
		list = append(list, i)
	}
	changed, err := schema.SetInterfaces(tx, schema.Adapters{Node: node, Name: fmt.Sprintf("NODE%d", node), List: list})
	if err != nil {
		return changed, err
	}
	adapters[node] = list
	narrowed, err := schema.NarrowNetworks(tx, adapters)
	if err != nil {
		return changed, err
	}
	changed = changed || narrowed
	// The same transaction can read what it wrote.
	_, err = schema.NetworkInterfaces(tx)
	return changed, err
}

func setNetwork(tx *registry.Tx, d *datadriven.TestData) error {
	list, err := schema.Objects(tx, schema.ClassNetwork)
	if err != nil {
		return err
	}
	for _, o := range list {
		for _, a := range d.CmdArgs[1:] {
			if !strings.EqualFold(strings.ReplaceAll(o.Name, " ", "-"), d.CmdArgs[0].Key) {
				continue
			}
			var v uint32
			if a.Key == schema.ValName {
				err = tx.SetString(o.Key, a.Key, a.Vals[0])
			} else if _, err = fmt.Sscan(a.Vals[0], &v); err == nil {
				err = tx.SetDWord(o.Key, a.Key, v)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func makeKeys(tx *registry.Tx) error {
	for _, c := range []schema.Class{schema.ClassNetwork, schema.ClassNetInterface} {
		list, err := schema.Objects(tx, c)
		if err != nil {
			return err
		}
		for _, o := range list {
			if _, _, err := tx.CreateKey(o.Key, `Notes\Old`, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

func ageGone(tx *registry.Tx) error {
	data, err := tx.Hidden(registry.HiddenNetworks)
	if err != nil || data == nil {
		return err
	}
	var list []map[string]any
	if err = json.Unmarshal(data, &list); err != nil {
		return err
	}
	for _, n := range list {
		n["Since"] = time.Now().Add(-24*time.Hour - time.Second)
	}
	data, err = json.Marshal(list)
	return errors.Join(err, tx.SetHidden(registry.HiddenNetworks, data))
}

func networkTable(t *testing.T, db *DB) string {
	t.Helper()
	var lines []string
	view(t, db, func(tx *registry.Tx) error {
		list, err := schema.NetworkInterfaces(tx)
		if err != nil {
			return err
		}
		for _, i := range list {
			n, keyErr := tx.OpenKey(registry.Root, schema.KeyNetworks+`\`+i.Network)
			if keyErr != nil {
				return keyErr
			}
			network, nameErr := tx.String(n, schema.ValName)
			if nameErr != nil {
				return nameErr
			}
			subnets, netErr := schema.SubnetsOf(tx, n)
			if netErr != nil {
				return netErr
			}
			known := subnets[0]
			if !known.IsValid() {
				known = subnets[1]
			}
			lines = append(lines, fmt.Sprintf("%s (%s), role %d, metric %d: %s (%s) %v", network, known, i.Role, i.Metric, i.Name, i.Adapter, i.Addresses))
		}
		networks, err := schema.Objects(tx, schema.ClassNetwork)
		if err != nil {
			return err
		}
		for _, n := range networks {
			if !slices.ContainsFunc(list, func(i schema.NetworkInterface) bool { return i.Network == n.ID }) {
				lines = append(lines, n.Name+": no interface")
			}
		}
		return nil
	})
	lines = append(lines, fmt.Sprint("node 1 at ", db.members.Load().List[0].Addresses))
	return strings.Join(lines, "\n") + "\n"
}

// The cost of checking all nodes' adapters grows linearly with their number. That matters because
// the check runs many times a minute.
func TestManyInterfaces(t *testing.T) {
	db := opened(t, formed(t))
	cost := func(nodes byte) float64 {
		var all []schema.Adapters
		for n := range nodes {
			a := schema.Adapters{Node: uint32(n) + 1, Name: fmt.Sprint("NODE", n+1)}
			for net := range byte(2) {
				p := netip.PrefixFrom(netip.AddrFrom4([4]byte{10, net, 0, n + 1}), 24)
				a.List = append(a.List, schema.Interface{Name: fmt.Sprint("eth", net), Prefixes: []netip.Prefix{p}})
			}
			all = append(all, a)
		}
		sync := func(want bool) func(tx *registry.Tx) error {
			return func(tx *registry.Tx) error {
				changed, err := schema.SetInterfaces(tx, all...)
				if changed != want {
					t.Errorf("%d nodes: changed %t", nodes, changed)
				}
				return err
			}
		}
		update(t, db, sync(true))
		view(t, db, func(tx *registry.Tx) error {
			if list, err := schema.NetworkInterfaces(tx); err != nil || len(list) != 2*int(nodes) || list[0].Network != list[nodes-1].Network {
				t.Errorf("%d nodes have %v: %v", nodes, list, err)
			}
			return nil
		})
		return testing.AllocsPerRun(1, func() { update(t, db, sync(false)) })
	}
	if few, many := cost(8), cost(32); many > 6*few {
		t.Errorf("8 nodes take %.0f allocations, 32 take %.0f", few, many)
	}
}
