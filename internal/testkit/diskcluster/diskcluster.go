// Package diskcluster runs three nodes in a test's process, for the tests that create and change
// replicated disks. The databases and engines are real. Resources and surveys are simulated.
package diskcluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/all"
)

// Size is that of every device, until a test sets another survey.
const Size = 1 << 30

// Node is a node with the address 192.0.2.ID.
type Node struct {
	Name    string
	DB      *clusdb.DB
	Engine  *engine.Engine
	Monitor *fakemon.Monitor
	Stop    func()
}

// Start returns the nodes, whose names are prefix and their ID.
func Start(tb testing.TB, prefix string) [3]*Node {
	tb.Helper()
	return StartWith(tb, prefix, func(*Node, *engine.Config) {})
}

// StartWith is Start with a function that prepares each node before its engine runs.
func StartWith(tb testing.TB, prefix string, prepare func(*Node, *engine.Config)) (nodes [3]*Node) {
	tb.Helper()
	var first string
	for i := range nodes {
		n, dir := &Node{Name: fmt.Sprint(prefix, i+1)}, tb.TempDir()
		interfaces := []schema.Interface{{Name: "eth0", Prefixes: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", i+1))}}}
		l, err := net.Listen("tcp", testnode.Address(i+1)+":0")
		must(tb, err)
		addresses := []string{l.Addr().String()}
		if nodes[i] = n; i == 0 {
			first = addresses[0]
			err = clusdb.Form(dir, clusdb.FormOptions{
				Cluster: "DEMO", Node: n.Name, Interfaces: interfaces, Addresses: addresses, Version: schema.Personas()[schema.DefaultPersona],
			})
		} else {
			join := clusdb.JoinOptions{Host: first, Node: n.Name, Interfaces: interfaces, Addresses: addresses}
			join.Token, err = nodes[0].DB.CreateToken(tb.Context(), registry.Who{}, time.Minute, first)
			must(tb, err)
			_, err = clusdb.Join(tb.Context(), dir, join)
		}
		must(tb, errors.Join(err, l.Close()))
		n.run(tb, clusdb.Options{Dir: dir, Listen: addresses, Reserve: 1, Logger: zerolog.Nop()}, prepare)
		if i == 0 {
			must(tb, n.DB.WaitReady(tb.Context()))
			n.update(tb, configure)
		}
	}
	for _, n := range nodes[1:] { // each waits for several heartbeats, so they catch up together
		must(tb, n.DB.WaitReady(tb.Context()))
	}
	return nodes
}

// configure adds the types, and sets leases that a slow machine does not expire.
func configure(tx *registry.Tx) error {
	const delay, threshold = 2000, 30
	return errors.Join(
		tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, delay), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, threshold),
		schema.CreateObject(tx, schema.KeyResourceTypes, drbd.Type, schema.ValPossibleNodes, []string{"1", "2", "3"}),
		schema.CreateObject(tx, schema.KeyResourceTypes, clones.RoleType),
		schema.Touch(tx, schema.ClassResourceType))
}

func (n *Node) run(tb testing.TB, o clusdb.Options, prepare func(*Node, *engine.Config)) {
	tb.Helper()
	var err error
	n.DB, err = clusdb.Open(o)
	must(tb, err)
	n.Monitor = fakemon.New(nil, nil)
	n.SetSurvey(drbd.Survey{Size: Size})
	config := engine.Config{DB: n.DB, Monitor: monitor{n.Monitor}, NodeID: n.DB.NodeID(), Logger: zerolog.Nop()}
	prepare(n, &config)
	n.Engine, err = engine.New(config)
	must(tb, err)
	ctx, cancel := context.WithCancel(tb.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = n.Engine.Run(ctx) }) // it ends with the context
	n.Stop = sync.OnceFunc(func() {
		cancel()
		wg.Wait()
		must(tb, errors.Join(n.Monitor.Stop(context.WithoutCancel(ctx)), n.DB.Close()))
	})
	tb.Cleanup(n.Stop)
}

// monitor also knows the properties of a replicated disk and of its role.
type monitor struct{ *fakemon.Monitor }

func (m monitor) FindType(name string) (resmon.TypeInfo, error) {
	if !drbd.IsType(name) && !strings.EqualFold(name, clones.RoleType) {
		return m.Monitor.FindType(name)
	}
	known, err := all.New(all.Folders{})
	if err != nil {
		return resmon.TypeInfo{}, err
	}
	kind, err := known.Find(name)
	return kind.Info, err
}

// SetSurvey sets the node's answer to every survey.
func (n *Node) SetSurvey(s drbd.Survey) {
	n.AnswerSurveys(func(drbd.SurveyRequest) drbd.Survey { return s })
}

// AnswerSurveys makes a function answer the node's surveys.
func (n *Node) AnswerSurveys(answer func(drbd.SurveyRequest) drbd.Survey) {
	n.Monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		var request drbd.SurveyRequest
		if json.Unmarshal(r.In, &request) != nil {
			return nil, 1
		}
		out, _ := json.Marshal(answer(request)) //nolint:errchkjson // all fields can be encoded
		return out, 0
	})
}

// HoldCopy makes a device of the node hold a copy with a stamp. All other devices are blank.
func (n *Node) HoldCopy(device string, stamp uint32) {
	n.AnswerSurveys(func(r drbd.SurveyRequest) drbd.Survey {
		switch {
		case r.Device != device:
			return drbd.Survey{Size: Size}
		case r.Copy == nil:
			return drbd.Survey{Size: Size, Faults: []string{device + " has data"}}
		}
		return drbd.Survey{Size: Size, Stamp: &stamp}
	})
}

// Report stores the report of the node's copy. A usable one gets a score, and any other an
// objection.
func (n *Node) Report(tb testing.TB, clone string, report drbd.Report) {
	tb.Helper()
	values := map[string]*string{drbd.ReportAttribute(clone): new(report.Encode())}
	score, objection := types.ScorePrefix+clone, types.ObjectionPrefix+clone
	values[score], values[objection] = nil, new(report.Summary())
	if report.Usable() {
		values[score], values[objection] = new("1"), nil
	}
	n.update(tb, func(tx *registry.Tx) error {
		return engine.WriteAttributes(tx, n.DB.NodeID(), attribute.Reboot, values)
	})
}

// Record returns the record of a disk.
func (n *Node) Record(tb testing.TB, clone string) rule.Record {
	tb.Helper()
	var text string
	must(tb, n.DB.View(tb.Context(), func(tx *registry.Tx) (err error) {
		text, err = (&clonestore.Clone{Name: clone}).Record(tx)
		return err
	}))
	record, err := rule.DecodeRecord(text)
	must(tb, err)
	return record
}

// SetRecord stores the record of a disk. nil deletes it, as a restore does.
func (n *Node) SetRecord(tb testing.TB, clone string, record *rule.Record) {
	tb.Helper()
	text := ""
	if record != nil {
		text = record.Edited()
	}
	n.update(tb, func(tx *registry.Tx) error { return (&clonestore.Clone{Name: clone}).SetRecord(tx, text) })
}

// Publish stores the report of the node's copy, a score, and a record that has only this copy.
func (n *Node) Publish(tb testing.TB, clone string, report drbd.Report, standing rule.Standing) {
	tb.Helper()
	record := rule.Record{Serial: 1, Copies: [2]rule.Copy{{Node: strings.ToLower(n.Name), Standing: standing}}}
	values := map[string]*string{drbd.ReportAttribute(clone): new(report.Encode()), types.ScorePrefix + clone: new("1")}
	n.update(tb, func(tx *registry.Tx) error {
		return errors.Join((&clonestore.Clone{Name: clone}).SetRecord(tx, record.Encode()),
			engine.WriteAttributes(tx, n.DB.NodeID(), attribute.Reboot, values))
	})
}

func (n *Node) update(tb testing.TB, fn func(tx *registry.Tx) error) {
	tb.Helper()
	must(tb, n.DB.Update(tb.Context(), registry.Who{}, fn))
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
