package engine

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

const (
	// quietTime is how long neither a plan nor the observed facts must have changed. That keeps the
	// commit away from a failover, and hides a link that is silent only because its node is dying.
	quietTime = 2 * time.Second
	// maxObservationDelay limits the wait for such a time.
	maxObservationDelay = 30 * time.Second
	// maxReportsAtOnce limits the reports of nodes in one command.
	maxReportsAtOnce = 256
)

// idleObserver adds to the history what no step shows: the states of networks, failed DNS updates,
// and the reports of nodeWatch. It belongs to one planner, which runs it when it has nothing to
// decide.
type idleObserver struct {
	due          <-chan time.Time // nil unless there may be news
	since, quiet time.Time        // of the first news; of the last news or plan

	dnsFailures map[string]uint32 // Win32 codes by resource
}

// wake notes that there may be news.
func (w *idleObserver) wake() {
	w.quiet = time.Now()
	if w.due == nil {
		w.since, w.due = w.quiet, time.After(quietTime)
	}
}

// postpone notes that the planner is at work.
func (w *idleObserver) postpone() { w.quiet = time.Now() }

// follow looks for news in an operation of the watch.
func (w *idleObserver) follow(o *registry.ChangeOp) {
	if o.Kind == registry.VolatileSet && isObservedRecord(o.Value.Name) {
		w.wake()
	}
	if resource, code := dnsFailureIn(o); code != 0 {
		if w.dnsFailures == nil {
			w.dnsFailures = map[string]uint32{}
		}
		w.dnsFailures[resource] = code
		w.wake()
	}
}

func isObservedRecord(name string) bool {
	return strings.HasPrefix(name, observedAt) ||
		strings.HasPrefix(name, schema.VolatileInterface) || strings.HasPrefix(name, schema.VolatileNetwork)
}

// dnsFailureIn returns the resource and the code if an operation publishes a new failure in the
// property StatusDNS. Otherwise the code is 0.
func dnsFailureIn(o *registry.ChangeOp) (resource string, code uint32) {
	if o.Kind != registry.ValueSet || o.Value.Name != "StatusDNS" || len(o.Value.Data) != 4 {
		return "", 0
	}
	code = binary.LittleEndian.Uint32(o.Value.Data)
	repeated := o.Old != nil && slices.Equal(o.Old.Data, o.Value.Data)
	rest, ok := strings.CutPrefix(o.Path, schema.KeyResources+`\`)
	if !ok || repeated || code == math.MaxUint32 { // that code means "not tried"
		return "", 0
	}
	resource, _, _ = strings.Cut(rest, `\`)
	return resource, code
}

// ripe is called when due has fired. It reports whether to observe now, and otherwise sets due again.
func (w *idleObserver) ripe(mayCommit bool) bool {
	rest := quietTime - time.Since(w.quiet)
	if mayCommit && (rest <= 0 || time.Since(w.since) >= maxObservationDelay) {
		w.due = nil
		return true
	}
	w.due = time.After(max(rest, retryPause))
	return false
}

// observeIdle commits the news of the idleObserver, if there is any.
func (p *planner) observeIdle(ctx context.Context) error {
	now, term, ok := p.e.db.ClusterNow()
	if !ok || term != p.term {
		return registry.ErrNotLeader
	}
	b := newBatch(p, now)
	err := p.e.db.Local(func(tx *registry.Tx) error {
		return errors.Join(b.observeReports(tx), b.observeLinks(tx), b.observeDNS(tx))
	})
	if err != nil { // an observation is not worth a reload of the planner
		p.e.log.Warn().Err(err).Msg("failed to read events for the event log")
	}
	if len(b.names) == 0 {
		return nil
	}
	if err = b.commit(ctx); err != nil {
		return err
	}
	p.committed(b)
	p.e.recorder.poke()
	return nil
}

// observeReports moves the reports of nodes into the history, in the order of their times.
func (b *batch) observeReports(tx *registry.Tx) error {
	var list []observed
	var errs []error
	for v, err := range tx.Volatiles(observedAt) {
		if err != nil {
			errs = append(errs, err)
			break
		}
		if len(list) == maxReportsAtOnce {
			b.p.idleObserver.wake()
			break
		}
		b.set(v.Name, nil)
		var o observed
		if err = decode(v.Name, v.Data, &o); err == nil {
			list = append(list, o)
		}
		errs = append(errs, err)
	}
	slices.SortStableFunc(list, func(x, y observed) int { return x.Time.Compare(y.Time) })
	return errors.Join(append(errs, b.observeAll(list))...)
}

func (b *batch) observeDNS(tx *registry.Tx) error {
	s, failures := b.p.state, b.p.idleObserver.dnsFailures
	b.p.idleObserver.dnsFailures = nil
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		status, err := peek[Status](tx, statusRecord(id))
		if err != nil {
			return err
		}
		r := s.Config.Resources[id]
		if r == nil || !registry.SameName(r.Type, typeNetworkName) {
			continue
		}
		o := observed{Kind: ObservedDNSFailure, Group: r.Group, Resource: id, Cause: fmt.Sprint("error ", failures[id])}
		if status != nil {
			o.Node, o.Cause = status.Node, cmp.Or(status.Text, o.Cause)
		}
		if err = b.observe(o); err != nil {
			return err
		}
	}
	return nil
}

// The observations for the states that the network monitor records. Unavailable has none, because
// it only means that nodes are down.
var (
	interfaceObservations = map[byte]ObservationKind{
		byte(detect.InterfaceUp):          ObservedInterfaceUp,
		byte(detect.InterfaceUnreachable): ObservedInterfaceUnreachable,
		byte(detect.InterfaceFailed):      ObservedInterfaceFailed,
	}
	networkObservations = map[byte]ObservationKind{
		byte(detect.NetworkUp):          ObservedNetworkUp,
		byte(detect.NetworkPartitioned): ObservedNetworkPartitioned,
		byte(detect.NetworkDown):        ObservedNetworkDown,
	}
)

// linkFaults holds the last observation of each interface and network that is not up, by the name of
// the network monitor's record. It is stored, so that a new planner continues from it.
type linkFaults map[string]ObservationKind

// observeLinks adds the interfaces and networks whose state differs from their last observation.
func (b *batch) observeLinks(tx *registry.Tx) error {
	stored, errStored := peek[linkFaults](tx, linkFaultsRecord)
	links, errLinks := readLinks(tx)
	if err := errors.Join(errStored, errLinks); err != nil {
		return err
	}
	was, now := *cmp.Or(stored, &linkFaults{}), linkFaults{}
	for _, l := range links {
		l.Kind = cmp.Or(l.Kind, was[l.record], l.up)
		if l.Kind != l.up {
			now[l.record] = l.Kind
		}
		if l.Kind == cmp.Or(was[l.record], l.up) {
			continue
		}
		if err := b.observe(l.observed); err != nil {
			return err
		}
	}
	if maps.Equal(was, now) {
		return nil
	}
	data, err := json.Marshal(now)
	b.set(linkFaultsRecord, data)
	return err
}

// linkState is an interface or a network. Its Kind is empty while it is Unavailable.
type linkState struct {
	observed
	record string
	up     ObservationKind
}

// readLinks returns all interfaces, and then all networks.
func readLinks(tx *registry.Tx) (list []linkState, err error) {
	networks, errNetworks := schema.Objects(tx, schema.ClassNetwork)
	interfaces, errInterfaces := schema.NetworkInterfaces(tx)
	errs := []error{errNetworks, errInterfaces}
	add := func(record string, kinds map[byte]ObservationKind, up ObservationKind, o observed) {
		data, failed := tx.Volatile(record)
		if errors.Is(failed, registry.ErrNotFound) {
			o.Kind, failed = up, nil
		} else if len(data) == 1 {
			o.Kind = kinds[data[0]]
		}
		list, errs = append(list, linkState{o, record, up}), append(errs, failed)
	}
	names := map[string]string{}
	for _, n := range networks {
		names[n.ID] = short(n.Name)
	}
	for _, i := range interfaces {
		add(schema.VolatileInterface+i.ID, interfaceObservations, ObservedInterfaceUp,
			observed{Interface: short(i.Name), Network: names[i.Network], Node: i.Node})
	}
	for _, n := range networks {
		add(schema.VolatileNetwork+n.ID, networkObservations, ObservedNetworkUp, observed{Network: names[n.ID]})
	}
	return list, errors.Join(errs...)
}
