package opnums

import (
	"encoding/json"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/topology"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// newLargeCluster returns a client of a server with many online groups of one resource each.
func newLargeCluster(tb testing.TB, groups int) *client {
	tb.Helper()
	s := newLiveServer(tb)
	c := s.client(administrator())
	const perCommand = 250
	for from := 0; from < groups; from += perCommand {
		to := min(from+perCommand, groups)
		s.edit(tb, func(tx *registry.Tx) error {
			var errs []error
			object := func(container, id string, n int) registry.KeyID {
				key, _, err := tx.CreateKey(registry.Root, container+`\`+id, nil)
				errs = append(errs, err, tx.SetString(key, schema.ValName, fmt.Sprint("old ", n)), tx.SetDWord(key, schema.ValPersistentState, 1))
				return key
			}
			for n := from; n < to; n++ {
				id := schema.NewID()
				errs = append(errs,
					tx.SetString(object(schema.KeyResources, id, n), schema.ValType, "Generic Application"),
					tx.SetStrings(object(schema.KeyGroups, schema.NewID(), n), schema.ValContains, []string{id}))
			}
			return errors.Join(errs...)
		})
		for n := from; n < to; n++ {
			g := must[wire.OpenGroupOut](tb, c, 41, wire.OpenGroupIn{GroupName: fmt.Sprint("old ", n)}).Group
			c.until(tb, "an old group", g, failover.GroupOnline)
			must[wire.CloseGroupOut](tb, c, 44, wire.CloseGroupIn{Group: g})
		}
	}
	c.clusterName(tb) // the first call reads the catalog of resources
	return c
}

// lifeCycle takes count groups from their creation to their deletion, one kind of change at a time.
// It calls report with the rise of meter for each kind, divided by count.
func lifeCycle(tb testing.TB, c *client, count int, meter func() float64, report func(kind string, each float64)) {
	tb.Helper()
	const getCommonProperties, setCommonProperties, getPrivateProperties = 0x01000059, 0x0140005e, 0x01000081
	restartDelay := proplist.Append(nil, []proplist.Property{proplist.One("RestartDelay", proplist.SyntaxDWord, dword(7))})
	groups, resources := make([]wire.HGroup, count), make([]wire.HRes, count)
	old := must[wire.OpenGroupOut](tb, c, 41, wire.OpenGroupIn{GroupName: "old 0"}).Group
	phase := func(kind string, change func(i int, name string)) {
		before := meter()
		for i := range count {
			change(i, fmt.Sprint("new ", i))
		}
		// The planner answers a request only after it has stepped all earlier changes.
		wantStatus(tb, "online", must[wire.OnlineGroupOut](tb, c, 49, wire.OnlineGroupIn{Group: old}).Status, 0)
		report(kind, (meter()-before)/float64(count))
	}
	phase("create-group", func(i int, name string) { groups[i] = c.makeGroup(tb, name) })
	phase("create-resource", func(i int, name string) { resources[i] = c.makeResource(tb, groups[i], name, "Generic Application") })
	phase("set-property", func(i int, _ string) {
		c.ask(tb, resources[i], setCommonProperties, restartDelay)
	})
	phase("online", func(i int, _ string) {
		must[wire.OnlineGroupOut](tb, c, 49, wire.OnlineGroupIn{Group: groups[i]})
		c.until(tb, "a new group", groups[i], failover.GroupOnline)
	})
	phase("read", func(i int, name string) {
		r := must[wire.OpenResourceOut](tb, c, 8, wire.OpenResourceIn{ResourceName: name}).Resource
		c.members(tb, groups[i])
		c.ask(tb, r, getCommonProperties, nil)
		c.ask(tb, r, getPrivateProperties, nil)
		kinds := uint32(admin.EnumProviders | admin.EnumDependents | admin.EnumPossibleOwners)
		wantStatus(tb, "enum", must[wire.CreateResEnumOut](tb, c, 22, wire.CreateResEnumIn{Resource: r, Type: kinds}).Status, 0)
		must[wire.CloseResourceOut](tb, c, 11, wire.CloseResourceIn{Resource: r})
	})
	sharedChanges(tb, c, groups, phase)
	phase("offline", func(i int, _ string) {
		must[wire.OfflineGroupOut](tb, c, 50, wire.OfflineGroupIn{Group: groups[i]})
		c.until(tb, "a new group", groups[i], failover.GroupOffline)
	})
	phase("add-dependency", func(i int, _ string) { // so each group but the last is deleted as a provider
		in := wire.SetGroupDependencyExpressionIn{Group: groups[i], DependencyExpression: "[old 0]"}
		if i > 0 {
			in.DependencyExpression = fmt.Sprintf("[new %d]", i-1)
		}
		wantStatus(tb, "depend", must[wire.SetGroupDependencyExpressionOut](tb, c, 175, in).Status, 0)
	})
	phase("delete", func(i int, _ string) {
		wantStatus(tb, "delete", must[wire.DeleteGroupOut](tb, c, 43, wire.DeleteGroupIn{Group: groups[i], Force: 1}).Status, 0)
	})
}

// sharedChanges changes the objects that groups share, and what relates groups to each other.
func sharedChanges(tb testing.TB, c *client, groups []wire.HGroup, phase func(kind string, change func(i int, name string))) {
	tb.Helper()
	const ofResource, ofType, ofGroup, ofNode, ofCluster = 1 << 24, 2 << 24, 3 << 24, 4 << 24, 7 << 24
	const common, private = 0x40005e, 0x400086 // the codes that set properties
	set := func(h any, code uint32, name string, syntax proplist.Syntax, data []byte) {
		c.ask(tb, h, code, proplist.Append(nil, []proplist.Property{proplist.One(name, syntax, data)}))
	}
	cluster, node := c.cluster(tb), must[wire.OpenNodeOut](tb, c, 66, wire.OpenNodeIn{NodeName: testNode}).Node
	phase("cluster", func(i int, _ string) {
		set(cluster, ofCluster|common, "QuarantineDuration", proplist.SyntaxDWord, dword(uint32(100+i)))
	})
	phase("node", func(_ int, name string) {
		set(node, ofNode|common, "Description", proplist.SyntaxSZ, registry.EncodeSZ(name))
	})
	phase("type-description", func(_ int, name string) {
		set("Generic Application", ofType|common, "Description", proplist.SyntaxSZ, registry.EncodeSZ(name))
	})
	phase("type-timeout", func(i int, _ string) { // one resource has this type
		set(admin.TypeNetworkName, ofType|common, "PendingTimeout", proplist.SyntaxDWord, dword(uint32(100_000+i)))
	})
	phase("type", func(_ int, name string) {
		in := wire.CreateResourceTypeIn{TypeName: name, DisplayName: name, DLLName: "/opt/acme/volume"}
		wantStatus(tb, "create", must[wire.CreateResourceTypeOut](tb, c, 26, in).Status, 0)
		wantStatus(tb, "delete", must[wire.DeleteResourceTypeOut](tb, c, 27, wire.DeleteResourceTypeIn{TypeName: name}).Status, 0)
	})
	phase("group-set", func(i int, name string) {
		h := must[wire.CreateGroupSetOut](tb, c, 163, wire.CreateGroupSetIn{GroupSetName: name}).GroupSet
		wantStatus(tb, "add", must[wire.AddGroupToGroupSetOut](tb, c, 167, wire.AddGroupToGroupSetIn{GroupSet: h, Group: groups[i]}).Status, 0)
		wantStatus(tb, "delete", must[wire.DeleteGroupSetOut](tb, c, 166, wire.DeleteGroupSetIn{GroupSet: h}).Status, 0)
	})
	editRule := func(e topology.RuleEdit) {
		in, err := json.Marshal(topology.Change{Rules: []topology.RuleEdit{e}})
		if err != nil {
			tb.Fatal(err)
		}
		c.ask(tb, cluster, control.ChangeTopology.Code, in)
	}
	phase("create-rule", func(i int, name string) {
		editRule(topology.RuleEdit{Verb: topology.Create, Name: name, Type: failover.RuleSameNode, Add: []string{name, fmt.Sprint("old ", i)}})
	})
	phase("anti-affinity", func(i int, name string) {
		set(groups[i], ofGroup|common, "AntiAffinityClassNames", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{name}))
	})
	phase("delete-rule", func(_ int, name string) { editRule(topology.RuleEdit{Verb: topology.Delete, Name: name}) })
	changeClone := func(change clones.Change) {
		in, err := json.Marshal(change)
		if err != nil {
			tb.Fatal(err)
		}
		c.ask(tb, cluster, control.ChangeClone.Code, in)
	}
	// Each verb has its own phase. A change that overtakes the plan of the same object makes the
	// planner reload its state.
	phase("create-clone", func(i int, _ string) {
		changeClone(clones.Change{Verb: clones.Create, Name: fmt.Sprint("clone", i), Type: "Generic Application"})
	})
	phase("update-clone", func(i int, _ string) {
		changeClone(clones.Change{Verb: clones.Update, Name: fmt.Sprint("clone", i), NeedsAttributes: &[]string{"ready"}})
	})
	phase("delete-clone", func(i int, _ string) {
		changeClone(clones.Change{Verb: clones.Delete, Name: fmt.Sprint("clone", i)})
	})
	phase("checkpoint", func(i int, name string) {
		const addRegistryCheckpoint = ofResource | 0x4000a2
		keeper := c.makeResource(tb, groups[i], name+" keeper", "Generic Application")
		c.ask(tb, keeper, addRegistryCheckpoint, registry.EncodeSZ(fmt.Sprint("/srv/growth/", i)))
	})
	phase("disk", func(i int, name string) {
		disk := c.makeResource(tb, groups[i], name+" disk", admin.TypePhysicalDisk)
		set(disk, ofResource|private, "Device", proplist.SyntaxSZ, registry.EncodeSZ(fmt.Sprint("/dev/disk/by-id/growth-", i)))
	})
}

// BenchmarkGrowth reports the CPU time of the whole server for one change of each kind.
func BenchmarkGrowth(b *testing.B) {
	for _, groups := range []int{100, 10_000} {
		b.Run(fmt.Sprint(groups), func(b *testing.B) {
			cpu := func() float64 {
				var u syscall.Rusage
				if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
					b.Fatal(err)
				}
				return float64(u.Utime.Nano()+u.Stime.Nano()) / 1000
			}
			c, sums := newLargeCluster(b, groups), map[string]float64{}
			for b.Loop() {
				lifeCycle(b, c, 20, cpu, func(kind string, each float64) { sums[kind] += each })
			}
			for kind, sum := range sums {
				b.ReportMetric(sum/float64(b.N), "cpu-µs/"+kind)
			}
		})
	}
}
