package domainjoin

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/miekg/dns"

	"clusd/clusdb/registry"
	"clusd/internal/host/dnsupdate"
	"clusd/internal/host/kdc"
)

// registrar changes the records of the cluster's names during one operation. It deletes only
// records that the ledger lists, and adds none to a name that has only foreign ones.
type registrar struct {
	*operation
	zone    string // "corp.example."
	refresh bool   // also send the records that are right, so that the server does not scavenge them

	// left is the ledger of a cluster that has left the domain. The database no longer has it.
	left *ledger

	server    func() (*dnsupdate.Server, error) // finds one at the first call
	authorize func() error                      // negotiates a key with that server at the first call

	failures map[string]error // by name in DNS
	results  map[*Host]error  // the first failure of each host
	sent     map[*Host]bool
}

// newRegistrar needs a connection as the cluster.
func (op *operation) newRegistrar() *registrar {
	g := &registrar{
		operation: op, zone: dns.Fqdn(op.loaded.dnsName()),
		failures: map[string]error{}, results: map[*Host]error{}, sent: map[*Host]bool{},
	}
	g.server = sync.OnceValues(g.findServer)
	g.authorize = sync.OnceValue(g.negotiate)
	return g
}

// findServer returns the first server that has the domain's zone. It begins with the controller
// that has just answered.
func (g *registrar) findServer() (*dnsupdate.Server, error) {
	const maxOfEachList = 3 // a dead server takes 5 s
	connected := func(context.Context, string) ([]string, error) { return []string{g.host}, nil }
	var first error
	var tried []string
	for _, list := range []func(context.Context, string) ([]string, error){connected, g.cfg.NameServers, g.cfg.Controllers} {
		if list == nil {
			continue
		}
		hosts, _ := list(g.ctx, g.loaded.Realm) // the failure of the first server says more
		for _, host := range hosts[:min(len(hosts), maxOfEachList)] {
			if slices.Contains(tried, host) {
				continue
			}
			tried = append(tried, host)
			s := dnsupdate.New(net.JoinHostPort(host, dnsupdate.Port))
			_, err := s.Zone(g.ctx, g.zone)
			if err == nil {
				return s, nil
			}
			first = cmp.Or(first, fmt.Errorf("no name server of the domain answers: %s: %w", host, err))
		}
	}
	return nil, first
}

func (g *registrar) negotiate() error {
	s, err := g.server()
	if err != nil {
		return err
	}
	realm, name := g.loaded.Realm, g.loaded.Cluster.Name
	return s.Negotiate(g.ctx, g.zone, name+"$", func(string) (*kdc.Session, error) { // the name server need not be a KDC
		return loginWith(realm, name, present(g.used), new(*password))(g.ctx, net.JoinHostPort(g.host, kdc.Port))
	})
}

// send carries out a plan, and shows the results in the network names.
func (g *registrar) send(p plan) {
	for _, name := range p.released {
		g.note(recordSet{name: name}, g.record(recordSet{name: name}, nil))
	}
	for _, set := range p.sets {
		g.note(set, g.sendSet(set))
	}
	for _, h := range p.hosts {
		result := g.results[h]
		changed := g.sent[h] || dnsupdate.Status(result) != h.Status
		ownsStatus := h.Sender == SendsNothing || result == nil // otherwise the refusal of its resource host stays
		if h.Resource != "" && changed && ownsStatus {
			g.note(recordSet{name: fullName(h.Label, g.zone)}, g.update(g.ctx, g.who, g.loaded.Realm, func(tx *registry.Tx, _ *record) error {
				return h.show(tx, result, g.sent[h])
			}))
		}
	}
}

func (g *registrar) note(set recordSet, err error) {
	if err != nil {
		g.failures[set.name] = cmp.Or(g.failures[set.name], err)
		g.results[set.host] = cmp.Or(g.results[set.host], err)
	}
}

// dataOf returns the type and the data of a record, such as "A 192.0.2.1".
func dataOf(rr dns.RR) string {
	return dns.TypeToString[rr.Header().Rrtype] + " " + strings.ToLower(dns.Field(rr, 1))
}

func allData(records []dns.RR) (list []string) {
	for _, rr := range records {
		list = append(list, dataOf(rr))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// split separates the records whose data is in a list from the others.
func split(records []dns.RR, list []string) (in, others []dns.RR) {
	for _, rr := range records {
		if slices.Contains(list, dataOf(rr)) {
			in = append(in, rr)
		} else {
			others = append(others, rr)
		}
	}
	return in, others
}

// served is what a server has under one name.
type served struct {
	own, foreign []dns.RR
	resolved     []string // the data of all answers, also behind an alias
	recorded     []string // the name's data in the ledger
}

// lookUp asks the server about a name. It reads the ledger afterwards, which therefore lists a
// record that another node has just added.
func (g *registrar) lookUp(s *dnsupdate.Server, name string) (now served, _ error) {
	kinds := []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeCNAME}
	if !dns.IsSubDomain(g.zone, name) {
		kinds = []uint16{dns.TypePTR}
	}
	answers, err := s.Lookup(g.ctx, name, kinds...)
	l := g.left
	if err == nil && l == nil {
		l, err = g.ledger()
	}
	if err != nil {
		return now, err
	}
	now.resolved, now.recorded = allData(answers), l.Records[name].Data
	var records []dns.RR
	for _, rr := range answers {
		if dns.CanonicalName(rr.Header().Name) == name && !slices.Contains(allData(records), dataOf(rr)) {
			records = append(records, rr)
		}
	}
	if now.own, now.foreign = split(records, now.recorded); now.foreign == nil {
		return now, nil
	}
	_, parent, _ := strings.Cut(name, ".")
	wildcard, err := s.Lookup(g.ctx, fullName(rand.Text(), parent), kinds...)
	if err == nil && slices.Equal(allData(wildcard), now.resolved) { // the name has no records of its own
		now.foreign = nil
	}
	return now, nil
}

// difference returns the records to delete and to add.
func (now *served) difference(set recordSet) (remove, add []dns.RR) {
	_, remove = split(now.own, allData(set.records))
	_, add = split(set.records, allData(slices.Concat(now.own, now.foreign)))
	return remove, add
}

// sendSet gives one name its records. The ledger gets a record before the server does.
func (g *registrar) sendSet(set recordSet) error {
	s, err := g.server()
	if err != nil {
		return err
	}
	now, err := g.lookUp(s, set.name)
	if err != nil {
		return err
	}
	if now.foreign != nil && now.own == nil {
		return errors.Join(g.correct(set, &now), g.judgeForeign(set, &now))
	}
	remove, add := now.difference(set)
	if g.refresh || len(now.own) > 0 && now.own[0].Header().Ttl != set.host.TTL {
		_, add = split(set.records, allData(now.foreign))
	}
	if remove == nil && add == nil {
		return g.correct(set, &now)
	}
	if err = g.authorize(); err != nil {
		return err
	}
	if err = g.record(set, allData(slices.Concat(now.own, add))); err != nil {
		return err
	}
	failure := g.change(s, set.name, remove, add)
	g.sent[set.host] = g.sent[set.host] || failure == nil
	if failure == nil {
		kept, _ := split(slices.Concat(now.own, add), allData(set.records))
		return g.record(set, allData(kept))
	}
	if !errors.As(failure, new(dnsupdate.Rcode)) { // the server may still make the change
		return failure
	}
	if now, err = g.lookUp(s, set.name); err != nil {
		return failure
	}
	if remove, add = now.difference(set); remove == nil && add == nil { // another node was faster
		failure = nil
	}
	return errors.Join(failure, g.correct(set, &now))
}

// change sends one update, to the zone that has the name.
func (g *registrar) change(s *dnsupdate.Server, name string, remove, add []dns.RR) (err error) {
	zone := g.zone
	if !dns.IsSubDomain(zone, name) {
		if zone, err = s.Zone(g.ctx, name); err != nil {
			return err
		}
	}
	if err = s.Change(g.ctx, zone, remove, add); err != nil || add != nil {
		return err
	}
	if err = g.conn.DeleteTombstone(name, zone); err != nil { // the name is gone nevertheless
		g.log.Warn().Err(err).Str("name", name).Msg("failed to free a deleted DNS name for other accounts")
	}
	return nil
}

// judgeForeign returns an error if the foreign records of a name lead clients elsewhere.
func (g *registrar) judgeForeign(set recordSet, now *served) error {
	if set.records == nil || set.host.Node {
		return nil
	}
	wanted := slices.Concat(set.records, set.host.recordSets(g.zone)[0].records)
	if right, _ := split(wanted, now.resolved); right != nil {
		return nil
	}
	return fmt.Errorf("%w (%s): correct or delete them", dnsupdate.ErrForeign, strings.Join(allData(now.foreign), ", "))
}

// correct drops the records from the ledger that the server does not have.
func (g *registrar) correct(set recordSet, now *served) error {
	if own := allData(now.own); !slices.Equal(own, now.recorded) {
		return g.record(set, own)
	}
	return nil
}

// record commits which records of a name are the cluster's.
func (g *registrar) record(set recordSet, data []string) error {
	if g.left != nil {
		return nil
	}
	return g.update(g.ctx, g.who, g.loaded.Realm, func(tx *registry.Tx, _ *record) error {
		return changeLedger(tx, func(l *ledger) {
			delete(l.Records, set.name)
			if data != nil {
				l.Records[set.name] = ownRecords{Host: strings.ToLower(set.host.Label), Data: data}
			}
		})
	})
}

// summary returns the first few failures. It names a cause that all share only once.
func (g *registrar) summary() error {
	byCause := map[string][]string{}
	for name, err := range g.failures {
		byCause[err.Error()] = append(byCause[err.Error()], strings.TrimSuffix(name, "."))
	}
	failing := map[string]error{}
	for cause, names := range byCause {
		subject := slices.Min(names)
		if len(names) > 1 {
			subject += fmt.Sprintf(" and %d more", len(names)-1)
		}
		failing[subject] = errors.New(cause)
	}
	return summaryOf(failing, "")
}

// registerHosts makes DNS follow the hosts, and returns the first few failures. known holds the
// records that earlier calls have found right, and is updated. Those names are skipped.
func (op *operation) registerHosts(hosts []Host, known map[string]string, refresh bool) error {
	l, err := op.ledger()
	if err != nil {
		return err
	}
	g := op.newRegistrar()
	g.refresh = refresh
	p := planRecords(hosts, l, g.zone)
	p.sets = slices.DeleteFunc(p.sets, func(set recordSet) bool {
		wanted := allData(set.records)
		stale := slices.ContainsFunc(l.Records[set.name].Data, func(data string) bool { return !slices.Contains(wanted, data) })
		return !stale && known[set.name] == set.String()
	})
	g.send(p)
	for _, set := range p.sets {
		delete(known, set.name)
		if g.failures[set.name] == nil && set.records != nil {
			known[set.name] = set.String()
		}
	}
	return g.summary()
}

// unregister deletes all records in the ledger of a cluster that has left. unconnected says why
// there is no connection, if so.
func (op *operation) unregister(l *ledger, unconnected error) error {
	g := op.newRegistrar()
	g.left = l
	if unconnected != nil {
		g.server = func() (*dnsupdate.Server, error) { return nil, unconnected }
	}
	g.send(planRecords(nil, l, g.zone))
	return g.summary()
}
