package suite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// This file covers the shutdown of the whole cluster, and what outlasts its restart. A restart is
// slow, so the cases share one: each makes its changes before it, and checks them afterwards.

// restartState is what a run knows about the restarts of the cluster.
type restartState struct {
	online []string // the groups that were online before, and that the suite has not created
	done   bool
}

// executeRestart begins the cases that span a restart, runs those that shut the cluster down, and
// ends the former. It restarts the cluster if no shutdown has required that.
func (r *runner) executeRestart(ctx context.Context, spanning, shutdowns []job, results chan<- Result) (err error) {
	if ctx.Err() != nil || len(spanning)+len(shutdowns) == 0 {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // an interrupted run must still start the cluster
	w := r.newWorker(0)
	defer w.close()
	if r.target.Cluster != nil {
		if err = w.recordOnlineGroups(ctx); err != nil {
			return fmt.Errorf("list the groups before a restart: %w", err)
		}
	}
	var begun []*attempt
	for _, j := range spanning {
		begun = append(begun, w.begin(ctx, j))
	}
	for _, j := range shutdowns {
		results <- w.execute(ctx, j)
	}
	waits := func(a *attempt) bool { return a.t.afterRestart != nil }
	if !r.restart.done && slices.ContainsFunc(begun, waits) {
		err = w.restartCluster(ctx)
	}
	for _, a := range begun {
		if waits(a) {
			w.perform(ctx, a, a.t.afterRestart)
		}
		results <- w.finish(ctx, a)
	}
	return err
}

func (w *worker) recordOnlineGroups(ctx context.Context) error {
	const groups = 8
	s, err := w.session(ctx, w.run.target.Admin, Dialect{Version: 3})
	if err != nil {
		return err
	}
	return withoutCase(ctx, s, func(t *T) {
		w.run.restart.online = slices.DeleteFunc(names(t.clusterList(groups)), func(name string) bool {
			return isOurs(name) || t.groupNow(t.reopenGroup(name)).State != groupOnline
		})
	})
}

// restartCluster restarts the cluster service on all nodes, and waits until the nodes and the groups
// are back.
func (w *worker) restartCluster(ctx context.Context) error {
	r := w.run
	for _, s := range w.sessions {
		w.drop(s)
	}
	r.restart.done = true
	if err := r.target.Cluster(ctx, "restart"); err != nil {
		return fmt.Errorf("restart the cluster: %w", err)
	}
	for end := time.Now().Add(r.target.timeout()); ; time.Sleep(200 * time.Millisecond) {
		err := r.checkRestarted(ctx)
		if err == nil {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("after the restart of the cluster: %w", err)
		}
	}
}

// checkRestarted returns an error unless the nodes and the groups are as before the restart.
func (r *runner) checkRestarted(ctx context.Context) error {
	s, err := dial(ctx, &r.target, r.target.Admin, Dialect{Version: 3})
	if err != nil {
		return err
	}
	defer s.close()
	return withoutCase(ctx, s, func(t *T) {
		for _, name := range r.info.Nodes {
			if state, failed := stateOfNode(s, name); failed != nil || state != nodeUp {
				t.Fatalf("%s is not up: state %d, %s", name, state, outcome(failed))
			}
		}
		for _, name := range r.restart.online {
			t.equal("the state of the group "+name, t.groupNow(t.reopenGroup(name)).State, groupOnline)
		}
	})
}

func (t *T) needsClusterCommand() {
	t.need(t.worker.run.target.Cluster != nil, "a command that controls all nodes")
}

// lastingCase builds a case that spans a restart. change returns the check for afterwards, which
// must open its objects again.
func lastingCase(name, section string, change func(t *T) (check func(t *T))) Case {
	return Case{Name: name, Kind: Sequence, About: "restart of all nodes", Spec: section, phase: spanningRestart, Run: func(t *T) {
		t.needsClusterCommand()
		t.afterRestart = change(t)
	}}
}

func restartCases() []Case {
	const shutdown = "CLUSTER_SHUTDOWN"
	return append(during(shuttingDown,
		in2(codeCase(shutdown, "in version 2", func(t *T, c *code) {
			t.needsClusterCommand()
			t.sendShutdown(t.cluster(), c, nil, Status(win32.ErrInvalidFunction), nil)
		})),
		in3(codeCase(shutdown, "with read access", func(t *T, c *code) {
			t.needsClusterCommand()
			t.sendShutdown(t.reopenForReading(t.cluster()), c, nil, nil, t.activeNodes())
		})),
		in3(codeCase(shutdown, "every node leaves", func(t *T, c *code) {
			t.needsClusterCommand()
			t.sendShutdown(t.cluster(), c, strayInput(), nil, t.activeNodes())
		}))),
		lastingCase("keys and values", "3.1.1.2", lastingKeys),
		lastingCase("properties", "3.1.1.9", lastingProperties),
		lastingCase("groups and resources", "3.1.4.2", lastingGroups),
		lastingCase("dependencies of group sets", "3.1.4.2.159", lastingSetDependencies),
		lastingCase("maintenance mode", "3.1.4.3.1.43", func(t *T) func(*T) {
			disk := t.disk()
			name := t.known[disk].name
			t.output(disk, codeNamed(setMaintenanceCode), dword(1))
			return func(t *T) { t.wantMaintenance("after a restart", t.resourceCalled(name), 1) }
		}),
	)
}

// activeNodes returns, by name, a function that asks each node whether it is still active.
func (t *T) activeNodes() map[string]func() bool {
	active := map[string]func() bool{}
	for _, name := range t.worker.run.info.Nodes {
		there := t.at(name).Session
		node := askOn[wire.OpenNodeOut](t, there, &wire.OpenNodeIn{NodeName: name}).Node
		active[name] = func() bool {
			out, err := there.callOnce(&wire.GetNodeStateIn{Node: node})
			return err == nil && out.(*wire.GetNodeStateOut).State == nodeUp
		}
	}
	return active
}

// sendShutdown checks the answer to a shutdown. Unless the server refuses, it checks that the nodes
// leave, and restarts the cluster. A node may stop before it has answered.
func (t *T) sendShutdown(cluster any, c *code, in []byte, want error, active map[string]func() bool) {
	_, err := t.control(cluster, c.number, in, 0)
	refused := errors.As(err, new(Status))
	if !same(err, want) && (refused || want != nil) {
		t.Errorf("%s, want %s", outcome(err), outcome(want))
	}
	if refused {
		return
	}
	defer func() {
		t.collectCalls() // the restart drops the sessions
		if failed := t.worker.restartCluster(t.ctx); failed != nil {
			t.Errorf("%v", failed)
		}
	}()
	for name, isActive := range active {
		t.eventually("end of the cluster service on "+name, func() bool { return !isActive() })
	}
}

func lastingKeys(t *T) func(*T) {
	values := []keyValue{binaryValue("bytes", "\x00\x01\xff"), {"text", regExpandString, string(sz("%kept%"))}, {"", regNumber, string(dword(7))}}
	top := t.key()
	name, below := t.known[top].name, t.newSubKey(top, "below")
	for _, v := range append(values, binaryValue("deleted", "data")) {
		t.putValue(below, v)
	}
	t.do(&wire.DeleteValueIn{Key: below, ValueName: "deleted"})
	t.do(&wire.CloseKeyIn{Key: t.newSubKey(top, "deleted")})
	t.do(&wire.DeleteKeyIn{Key: top, SubKey: "deleted"})
	return func(t *T) {
		key := t.subKey(t.root(), name+`\below`)
		for _, v := range values {
			t.equal("the value", t.keyValue(key, v.name), v)
		}
		gone := Status(win32.ErrFileNotFound)
		t.wants("a deleted value", &wire.QueryValueIn{Key: key, ValueName: "deleted", DataSize: 4}, gone)
		t.wants("a deleted key", &wire.OpenKeyIn{Key: t.root(), SubKey: name + `\deleted`, DesiredAccess: keyRead}, gone)
	}
}

// lastingProperties sets a common and an unknown property of each class, and a private one.
func lastingProperties(t *T) func(*T) {
	type expectation struct {
		reopen   func(*T) any
		function uint32
		list     []byte
	}
	g := t.group()
	r := t.resIn(g)
	group, resource, kind := t.known[g].name, t.known[r].name, t.aType()
	reopenResource := func(t *T) any { return t.resourceCalled(resource) }
	var all []expectation
	for _, open := range []func(*T) any{
		func(t *T) any { return t.cluster() }, func(t *T) any { return t.here() },
		func(t *T) any { return t.network() }, func(t *T) any { return t.netInterface() },
		func(t *T) any { return t.reopenGroup(group) }, reopenResource, func(*T) any { return kind },
	} {
		on := open(t)
		all = append(all, expectation{open, getCommon, t.described(on)}, expectation{open, getPrivate, t.marked(on)})
	}
	program := text("CommandLine", absentPath)
	t.assign(r, setPrivate, program)
	all = append(all, expectation{reopenResource, getPrivate, encodedProperties(program)})
	return func(t *T) {
		for _, e := range all {
			t.wantInList(t.listedProperties(e.reopen(t), e.function), t.decodeProperties(e.list)...)
		}
	}
}

// lastingGroups creates, links, renames and deletes objects.
func lastingGroups(t *T) func(*T) {
	const providers, members = 1, 1
	g, deleted, renamed := t.group(), t.group(), t.groupName()
	r, provider := t.resIn(g), t.resIn(g)
	t.do(&wire.AddResourceDependencyIn{Resource: r, DependsOn: provider})
	t.do(&wire.SetGroupNameIn{Group: g, GroupName: renamed})
	t.do(&wire.DeleteGroupIn{Group: deleted})
	id, gone, dependent, on := t.idOfGroup(g), t.known[deleted].name, t.known[r].name, t.known[provider].name
	return func(t *T) {
		again := t.reopenGroup(renamed)
		t.equal("the ID of the group", t.idOfGroup(again), id)
		list := ask[wire.CreateGroupResourceEnumOut](t, &wire.CreateGroupResourceEnumIn{Group: again, Type: members}).Enum
		t.wantListed("the resources", names(list), dependent, on)
		t.wantListed("the providers", t.related(t.resourceCalled(dependent), providers), on)
		t.wants("a deleted group", &wire.OpenGroupIn{GroupName: gone}, Status(win32.ErrGroupNotFound))
	}
}

func lastingSetDependencies(t *T) func(*T) {
	set := first(t.full())
	name, one, other := t.known[set].name, t.known[first(t.full())].name, t.known[first(t.full())].name
	t.do(&wire.SetGroupSetDependencyExpressionIn{GroupSet: set, DependencyExpression: "[" + one + "] and [" + other + "]"})
	return func(t *T) {
		again := ask[wire.OpenGroupSetOut](t, &wire.OpenGroupSetIn{GroupSetName: name}).GroupSet
		t.wantListed("the providers", t.listedBy(again, setProviders), one, other)
	}
}
