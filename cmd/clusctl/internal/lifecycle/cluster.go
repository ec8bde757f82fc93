// Package lifecycle starts, stops and removes nodes and clusters, and waits for the outcome. It talks
// to the service of each node, which also answers while the node is stopped.
package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/service"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// Access says how to reach a cluster.
type Access struct {
	client.Config
	Socket func(context.Context) (net.Conn, error) // the service socket; set together with Local
	Warn   func(format string, args ...any)
}

// Cluster is a cluster whose nodes may be stopped.
type Cluster struct {
	Access
	service.Status // of the node that has listed the others
	All            []*Node
}

// Node is a member of a cluster.
type Node struct {
	service.Member
	State service.State // when it last answered

	hosts []string // the one that has answered comes first
	err   error    // of the last request of sendAll
}

// ask sends a request to one host.
func (a *Access) ask(ctx context.Context, host string, r *service.Request) (service.Status, error) {
	cfg := a.Config
	cfg.Local = a.Socket
	status, err := client.AskService(ctx, cfg, host, r)
	switch failure, ok := errors.AsType[*service.Failure](err); {
	case ok && failure.Denied:
		err = exit.With(exit.Refused, err)
	case ok && failure.Unreachable:
		err = exit.With(exit.NoServer, err)
	}
	return status, exit.Classify(ctx, err)
}

func unreachable(err error) bool { return exit.Code(err) == exit.NoServer }

// explain names the node or host in an error.
func explain(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case unreachable(err):
		return fmt.Errorf("%s: %w; if clusd does not run there, use systemctl start clusd", name, err)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// Find asks the configured hosts for the nodes of their cluster. It prefers a running node, because
// the list of a stopped one may be out of date.
func Find(ctx context.Context, a *Access) (*Cluster, error) {
	c, entry, denials := &Cluster{Access: *a}, "", 0
	var failures error
	for _, host := range a.Nodes {
		status, err := a.ask(ctx, host, &service.Request{Action: service.Describe})
		if err == nil && (c.Members == nil || status.State == service.Running) {
			c.Status, entry = status, host
		}
		if failures = errors.Join(failures, explain(host, err)); client.Refused(err) {
			denials++
		}
		if c.State == service.Running || denials == 2 { // domains count wrong passwords
			break
		}
	}
	switch {
	case entry == "":
		if a.Socket == nil || c.connect(ctx, c.readMembers) != nil { // an earlier release has no service socket
			return nil, failures
		}
	case c.Node != "":
	case c.State == service.Running:
		if err := c.connect(ctx, c.readMembers); err != nil {
			return nil, err
		}
	default: // a stopped node of an earlier release knows nothing
		for _, host := range a.Nodes {
			c.All = append(c.All, &Node{Member: service.Member{Name: host}, hosts: []string{host}})
		}
	}
	for _, m := range c.Members {
		c.All = append(c.All, &Node{Member: m, hosts: c.hostsOf(m, entry)})
	}
	return c, nil
}

// readMembers lists the nodes at a server of an earlier release.
func (c *Cluster) readMembers(api *client.Client) (err error) {
	if c.Cluster, _, err = api.ClusterName(); err != nil {
		return err
	}
	interfaces, err := ops.Rows(api, client.Interfaces, "Node", "Address")
	if err != nil {
		return err
	}
	c.Members = nil
	return api.Each(client.Nodes, func(o *client.Object) error {
		m := service.Member{Name: o.Name}
		for _, row := range interfaces {
			if node, address := row[2], row[3]; strings.EqualFold(node, m.Name) && address != "" {
				m.Addresses = append(m.Addresses, address)
			}
		}
		id, failed := o.ID()
		if failed == nil {
			_, failed = fmt.Sscan(id, &m.ID)
		}
		c.Members = append(c.Members, m)
		return failed
	})
}

// hostsOf returns where a member may answer. All nodes have the port and the domain of entry.
func (c *Cluster) hostsOf(m service.Member, entry string) (hosts []string) {
	if c.Socket != nil {
		return c.Nodes
	}
	host, port, err := net.SplitHostPort(entry)
	if err != nil {
		host, port = entry, "135"
	}
	names := m.Addresses
	if c.Tickets != nil || len(names) == 0 { // a ticket is for a name
		_, domain, _ := strings.Cut(host, ".")
		names = []string{strings.ToLower(strings.TrimSuffix(m.Name+"."+domain, "."))}
	}
	if strings.EqualFold(m.Name, c.Node) && !slices.Contains(names, host) {
		names = append(slices.Clip(names), host)
	}
	for _, name := range names {
		hosts = append(hosts, net.JoinHostPort(name, port))
	}
	return hosts
}

// Named returns the node that has a name, an ID or an address, or nil.
func (c *Cluster) Named(name string) *Node {
	label, _, _ := strings.Cut(name, ".")
	for _, n := range c.All {
		if strings.EqualFold(n.Name, label) || slices.Contains(n.Addresses, name) || fmt.Sprint(n.ID) == name {
			return n
		}
	}
	return nil
}

// send sends a request to the first address of a node that answers.
func (c *Cluster) send(ctx context.Context, n *Node, action service.Action, options service.Options) error {
	r := &service.Request{Action: action, ClusterID: c.ClusterID, Options: options}
	if n.ID != 0 { // otherwise Name is only a host
		r.Node = n.Name
	}
	var failures error
	for i, host := range n.hosts {
		status, err := c.ask(ctx, host, r)
		if n.State = status.State; !unreachable(err) {
			n.hosts = slices.Concat(n.hosts[i:], n.hosts[:i])
			return explain(n.Name, err)
		}
		failures = errors.Join(failures, err)
	}
	return explain(n.Name, failures)
}

// sendAll sends a request to several nodes at once, and sets their err.
func (c *Cluster) sendAll(ctx context.Context, nodes []*Node, action service.Action) (failures error) {
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() { n.err = c.send(ctx, n, action, service.Options{}) })
	}
	wg.Wait()
	for _, n := range nodes {
		failures = errors.Join(failures, n.err)
	}
	return failures
}

// look updates the states of nodes. That of a node which does not answer is Unknown.
func (c *Cluster) look(ctx context.Context, nodes ...*Node) {
	_ = c.sendAll(ctx, nodes, service.Describe)
}

// inState returns those of nodes that were last seen in one of the states.
func inState(nodes []*Node, states ...service.State) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !slices.Contains(states, n.State) })
}

// connect calls fn with a connection to the running cluster. The configured hosts may be stopped.
func (c *Cluster) connect(ctx context.Context, fn func(*client.Client) error) error {
	cfg := c.Config
	if cfg.Local == nil {
		cfg.Nodes = nil
		for _, n := range inState(c.All, service.Running) {
			cfg.Nodes = append(cfg.Nodes, n.hosts[0])
		}
		cfg.Nodes = append(cfg.Nodes, c.Nodes...)
	}
	connected, disconnect := context.WithCancel(ctx)
	defer disconnect()
	api, err := client.Dial(connected, cfg)
	if err == nil {
		err = api.Do(connected, func() error { return fn(api) })
	}
	return exit.Classify(ctx, err)
}

// Wait is the longest time to wait, in seconds. 0 only begins the work.
type Wait struct{ Seconds *int32 }

// usualLimit applies to a start without a Wait, which may never succeed.
const usualLimit = 2 * time.Minute

func (w Wait) none() bool { return w.Seconds != nil && *w.Seconds == 0 }

func (w Wait) or(limit time.Duration) time.Duration {
	if w.Seconds == nil {
		return limit
	}
	return time.Duration(*w.Seconds) * time.Second
}

const pollInterval = 250 * time.Millisecond

// poll calls pending until it returns "" or an error. Its last text becomes the error of a timeout.
func poll(ctx context.Context, limit time.Duration, pending func() (string, error)) error {
	for began := time.Now(); ; ops.Sleep(ctx, pollInterval) {
		switch what, err := pending(); {
		case ctx.Err() != nil:
			return exit.Classify(ctx, ctx.Err())
		case what == "" || err != nil:
			return err
		case time.Since(began) >= limit:
			return exit.Errorf(exit.Timeout, "after %s, %s: see journalctl -u clusd there", limit, what)
		}
	}
}

// still describes the nodes for which poll waits, or returns "" if there are none.
func still(nodes []*Node, doing string) string {
	if len(nodes) == 0 {
		return ""
	}
	var names []string
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return fmt.Sprintf("clusd is still %s on %s", doing, strings.Join(names, ", "))
}
