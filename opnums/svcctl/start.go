package svcctl

import (
	"context"
	"slices"
	"strings"
	"time"
)

// Options are the options that a client can pass when it starts the node.
type Options struct {
	ClearQuarantine bool // /cq
	ForceQuorum     bool // /fq: this replica becomes authoritative; the client confirmed that all other nodes are off
	PreventQuorum   bool // /pq: only join a running cluster, waiting for one if necessary
}

// start implements RStartServiceW.
func start(c *call, in *StartIn, _ *StartOut) error {
	c.asked = "start of " + c.Node
	if err := c.object(in.Service, true, startService); err != nil {
		return err
	}
	options := readOptions(in.Arguments)
	has := func(name string) bool { return slices.Contains(options, name) }
	if state := c.status().State; state != stopped {
		if state == running && has("cq") { // a quarantined node counts as running
			c.changes = []string{"quarantine of " + c.Node}
			c.clearQuarantine(c.rpc.Context())
		}
		return errAlreadyRunning
	}
	confirm := "confirm:" + strings.ToLower(c.Node)
	refused := ""
	switch {
	case has("fq") && !has(confirm): // forcing quorum can run a resource in both halves of a cluster
		refused = "forcing quorum requires confirmation that all other nodes are off: start it with /fq and /" + confirm
	case has("fq") && has("pq"):
		refused = "/fq and /pq cannot be combined"
	case has("ips"): // the leader decides this for all nodes, so it cannot be a node option
		refused = "/ips is not supported: to keep groups offline, set the cluster property IgnorePersistentStateOnStartup before its nodes stop"
	}
	if refused != "" {
		c.Logger.Warn().Str("user", c.rpc.Identity.User).Strs("options", options).Msg("start of the node refused: " + refused)
		return errNotSupported
	}
	if !c.beginStart() {
		return errAlreadyRunning
	}
	c.changes = append([]string{c.asked}, options...)
	c.Start(Options{ClearQuarantine: has("cq"), ForceQuorum: has("fq"), PreventQuorum: has("pq")})
	return nil
}

func (s *Service) clearQuarantine(ctx context.Context) {
	s.mu.RLock()
	readmit := s.readmit
	s.mu.RUnlock()
	readmit(ctx)
}

// beginStart marks a stopped node as starting. It returns false if the node is not stopped.
func (s *Service) beginStart() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.db != nil || s.starting || !s.stopping.IsZero() {
		return false
	}
	s.starting, s.began = true, time.Now()
	return true
}

// readOptions returns the options in arguments, by their short names. It skips other arguments; the
// first one is often the service name.
func readOptions(arguments []Argument) (options []string) {
	long := map[string]string{"forcequorum": "fq", "fixquorum": "fq", "preventquorum": "pq", "ignorepersistentstate": "ips", "clearquarantine": "cq"}
	for _, a := range arguments {
		if a.Text == nil || *a.Text == "" || !strings.ContainsAny((*a.Text)[:1], "/-") {
			continue
		}
		name := strings.ToLower((*a.Text)[1:])
		if short, ok := long[name]; ok {
			name = short
		}
		options = append(options, name)
	}
	return options
}
