//go:build system || long

package agent_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

// node is the instance and the role on one node. Only the test's goroutine starts and stops them.
type node struct {
	c        *cluster
	id       uint32
	name     string
	address  string
	port     int
	dir      string // the data directory
	scope    types.Scope
	instance types.Instance // nil while the node is down
	role     types.Instance // nil unless the role is starting or online

	up, hasRole bool
	isolated    bool // its calls to the record keeper fail
	noticed     bool // a read of the record has failed
	maintenance bool
	attributes  map[string]string
	states      []postgres.State // those that it has reported since the last call of forgetStates
}

func (n *node) resourceID() string { return n.c.name + "-" + n.name }

func (n *node) resource() types.Resource {
	properties := maps.Clone(n.c.properties)
	properties[postgres.PropPort] = uint32(n.port)
	properties[postgres.PropDataDirectory] = n.dir
	if home := properties.Text(postgres.PropWALDirectory); home != "" {
		properties[postgres.PropWALDirectory] = home + "-" + n.name
	}
	return types.Resource{
		ID: n.resourceID(), Type: postgres.Type, Node: strings.ToUpper(n.name), Properties: properties,
		Clone: &types.Clone{Name: cloneName, Max: len(n.c.nodes), PromotedMax: 1},
	}
}

// call runs an operation of an instance or a role.
func (n *node) call(operation func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(n.c.t.Context(), waitTime)
	defer cancel()
	return operation(ctx)
}

// tryStart boots the node, and brings its instance online.
func (n *node) tryStart() error {
	instance, err := agent.Kind().Code.Open(host{n}, n.resource())
	if err != nil {
		return err
	}
	n.c.update(func() { n.up, n.isolated = true, false })
	if err = n.call(instance.Online); err != nil {
		n.markDown()
		return err
	}
	n.instance = instance
	return n.call(instance.IsAlive)
}

func (n *node) start() {
	n.c.t.Helper()
	n.c.must(n.tryStart())
}

// stop shuts the node down cleanly.
func (n *node) stop() {
	n.c.t.Helper()
	if n.role != nil {
		n.demote()
	}
	n.c.must(n.call(n.instance.Offline))
	n.markDown()
}

// crash kills the node's processes. The instance gets no chance to store anything.
func (n *node) crash() {
	n.c.t.Helper()
	n.c.update(func() { n.isolated = true })
	n.c.must(n.call(n.instance.Terminate))
	n.markDown()
}

// isolate cuts the node off from the record keeper, and waits until its supervisor has noticed. The
// supervisor then changes nothing, but its server runs on.
func (n *node) isolate() {
	n.c.t.Helper()
	n.c.update(func() { n.isolated, n.noticed = true, false })
	n.c.wait(func() error {
		n.c.mu.Lock()
		defer n.c.mu.Unlock()
		if !n.noticed {
			return fmt.Errorf("%s has not tried to read the record", n.name)
		}
		return nil
	})
}

// rejoin undoes isolate.
func (n *node) rejoin() { n.c.update(func() { n.isolated = false }) }

func (n *node) markDown() {
	n.instance = nil
	n.markRoleStopped()
	n.c.update(func() { n.up, n.attributes = false, nil })
}

func (n *node) markRoleStopped() {
	n.role = nil
	n.c.update(func() { n.hasRole = false })
}

// promote starts the role, whether or not the instance has a score. It terminates a role that fails.
func (n *node) promote() error {
	n.c.t.Helper()
	r := n.resource()
	r.Clone.Instance = new(n.resource())
	role, err := agent.Kind().Code.(types.Promoter).OpenRole(host{n}, r)
	n.c.must(err)
	n.role = role
	n.c.update(func() { n.hasRole = true })
	if err = n.call(role.Online); err != nil {
		n.terminateRole()
		return err
	}
	if !n.writable() && n.c.stored().Term > 1 { // the first primary has yet to set the password
		n.c.t.Fatalf("the role is online on %s, but the server accepts no writes", n.name)
	}
	n.c.checkWriters()
	return n.call(role.IsAlive)
}

// elect promotes the instance as soon as it has a score, as the engine would.
func (n *node) elect() {
	n.c.t.Helper()
	n.c.wait(func() error {
		if n.score() == "" {
			return fmt.Errorf("%s has no score: %s", n.name, n.objection())
		}
		return nil
	})
	n.c.must(n.promote())
}

// refuse checks that a promotion fails for a reason, and changes nothing.
func (n *node) refuse(reason string) {
	n.c.t.Helper()
	before := n.c.stored()
	err := n.promote()
	if err == nil || !strings.Contains(err.Error(), reason) {
		n.c.t.Fatalf("the promotion of %s returned %v, want a refusal with %q", n.name, err, reason)
	}
	if after := n.c.stored(); after.Term != before.Term {
		n.c.t.Fatalf("the refused promotion has changed the record from %+v to %+v", before, after)
	}
}

// demote takes the role offline.
func (n *node) demote() {
	n.c.t.Helper()
	n.c.must(n.call(n.role.Offline))
	n.checkRoleStopped()
}

// terminateRole ends the role by force.
func (n *node) terminateRole() {
	n.c.t.Helper()
	n.c.must(n.call(n.role.Terminate))
	n.checkRoleStopped()
}

func (n *node) checkRoleStopped() {
	n.c.t.Helper()
	if active, err := n.role.Active(n.c.t.Context()); active || err != nil {
		n.c.t.Fatalf("the role is still active on %s: %v", n.name, err)
	}
	n.markRoleStopped()
	n.c.checkWriters()
}

func (n *node) attribute(name string) string {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.attributes[name]
}

func (n *node) score() string     { return n.attribute(types.ScorePrefix + cloneName) }
func (n *node) objection() string { return n.attribute(types.ObjectionPrefix + cloneName) }

func (n *node) report() postgres.Report {
	if r := postgres.DecodeReport(n.attribute(postgres.ReportAttribute(cloneName))); r != nil {
		return *r
	}
	return postgres.Report{}
}

// await returns the first report that meets a condition.
func (n *node) await(what string, condition func(postgres.Report) bool) (r postgres.Report) {
	n.c.t.Helper()
	n.c.wait(func() error {
		r = n.report()
		if !condition(r) {
			return fmt.Errorf("%s does not report %s: %s", n.name, what, r.Encode())
		}
		return nil
	})
	return r
}

func (n *node) awaitState(state postgres.State) postgres.Report {
	n.c.t.Helper()
	return n.await(string(state), func(r postgres.Report) bool { return r.State == state })
}

// awaitFinding waits for a finding whose detail contains a text.
func (n *node) awaitFinding(kind postgres.FindingKind, text string) {
	n.c.t.Helper()
	n.await(fmt.Sprintf("%s with %q", kind, text), func(r postgres.Report) bool {
		return slices.ContainsFunc(r.Findings, func(f postgres.Finding) bool { return f.Kind == kind && strings.Contains(f.Detail, text) })
	})
}

// checkRepairs checks how the directory has been repaired since the last call.
func (n *node) checkRepairs(want ...postgres.State) {
	n.c.t.Helper()
	repairs := slices.DeleteFunc(n.forgetStates(), func(s postgres.State) bool { return s != postgres.Copying && s != postgres.Rewinding })
	if repairs = slices.Compact(repairs); !slices.Equal(repairs, want) {
		n.c.t.Fatalf("the repairs of %s are %q, want %q", n.name, repairs, want)
	}
}

func (n *node) forgetStates() []postgres.State {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	states := n.states
	n.states = nil
	return states
}

// checkMember returns an error unless the record names the running server.
func (n *node) checkMember(r rule.Record) error {
	id, err := n.query("show cluster_name")
	if err != nil {
		return err
	}
	if m := (rule.Member{Node: n.name, ID: id}); m != r.Primary && !slices.Contains(r.Standbys, m) {
		return fmt.Errorf("the record does not name %v", m)
	}
	return nil
}

// host is what a resource host and the cluster offer to the instance and the role of a node.
type host struct{ n *node }

func (host) Progress(string)                    {}
func (host) Status(string, uint64)              {}
func (host) Publish(types.Properties)           {}
func (host) PollLooksAlive(bool)                {}
func (host) Register(string, string) error      { return nil }
func (host) Input() []byte                      { return nil }
func (host) Environ() []string                  { return []string{"PATH=" + os.Getenv("PATH")} }
func (h host) Failed(reason string)             { h.n.c.t.Errorf("%s has failed: %s", h.n.name, reason) }
func (h host) Scope() types.Scope               { return h.n.scope }
func (h host) RecordKeeper() types.RecordKeeper { return h }

func (h host) InstanceScope(string) (types.Scope, func() bool, error) {
	return h.n.scope, func() bool { return false }, nil
}

func (h host) InMaintenance() bool {
	h.n.c.mu.Lock()
	defer h.n.c.mu.Unlock()
	return h.n.maintenance
}

func (h host) KeepOutput(source string) func(string) {
	return func(line string) {
		line = fmt.Sprintf("%s %s %s: %s", time.Now().Format("04:05.000"), h.n.name, source, strings.TrimSpace(line))
		h.n.c.update(func() { h.n.c.log = append(h.n.c.log, line) })
	}
}

var errIsolated = errors.New("the node has no run lease")

func (h host) ViewClone(context.Context, string) (*types.CloneView, error) {
	c := h.n.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.n.isolated {
		h.n.noticed = true
		return nil, errIsolated
	}
	view := &types.CloneView{Record: c.record, HadData: c.hadData, Named: c.named}
	for _, n := range c.nodes {
		view.Peers = append(view.Peers, types.PeerView{
			ID: n.id, Node: n.name, Name: strings.ToUpper(n.name), Up: n.up, Role: n.hasRole,
			Addresses:  []string{n.address, "127.0.0.1"}, // all connections come from the second
			Attributes: maps.Clone(n.attributes),
		})
	}
	return view, nil
}

func (h host) SwapRecord(_ context.Context, _, old, next string) error {
	c := h.n.c
	var hook func(rule.Record) error
	c.update(func() { hook = c.beforeStore })
	if hook != nil {
		if err := hook(c.decode(next)); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if h.n.isolated {
		return errIsolated
	}
	if c.record != old {
		return types.ErrRecordChanged
	}
	c.record, c.hadData = next, true
	return nil
}

func (h host) SetAttributes(_ context.Context, _ string, values map[string]*string) error {
	n := h.n
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.isolated {
		return errIsolated
	}
	if n.attributes == nil {
		n.attributes = map[string]string{}
	}
	for name, value := range values {
		if value == nil {
			delete(n.attributes, name)
		} else {
			n.attributes[name] = *value
		}
	}
	if r := postgres.DecodeReport(n.attributes[postgres.ReportAttribute(cloneName)]); r != nil {
		n.states = append(n.states, r.State)
	}
	return nil
}
