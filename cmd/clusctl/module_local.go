package main

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/logins"
	"clusd/cmd/clusctl/internal/module"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

const (
	askNameTimeout = 3 * time.Second
	askNameAgain   = 10 * time.Second // after a timeout, which would otherwise slow every call
)

// appFor returns the app for a value of -Cluster. Scripts name their own cluster as on Windows, by
// names that DNS may not know and for which there may be no account.
func (s *moduleSession) appFor(ctx context.Context, name string) *app {
	standard, named := s.template, s.template
	if name == "" || name == "." {
		return &standard
	}
	named.hosts = []string{name}
	if strings.ContainsAny(name, ",:") || net.ParseIP(name) != nil || standard.isSaved(name) {
		return &named
	}
	trial := named
	_, unusable := trial.config(ctx)
	for _, a := range []*app{&standard, standard.onThisNode()} {
		if s.isCalled(ctx, *a, name, unusable != nil) {
			return a
		}
	}
	return &named
}

// isSaved reports whether the profile says what a name means.
func (a *app) isSaved(name string) bool {
	saved, err := a.loadLogins()
	if err != nil {
		return true // the command reports the error
	}
	l, err := saved.Named(name, saved.Current)
	return l != nil || err != nil || saved.At([]string{name}, nil) != nil
}

// onThisNode returns an app that ignores the saved logins, and so uses the control socket.
func (a *app) onThisNode() *app {
	local := *a
	local.login, local.hosts = &choice{Login: &logins.Login{}}, nil
	return &local
}

// isCalled reports whether a name means the cluster of an app. Two clusters may have nodes of the
// same name, so those count only with byNode.
func (s *moduleSession) isCalled(ctx context.Context, a app, name string, byNode bool) (called bool) {
	a.timeout = askNameTimeout
	cfg, err := a.config(ctx)
	key, began := connectionKey(&cfg), time.Now()
	if err != nil || time.Since(s.silent[key]) < askNameAgain {
		return false
	}
	err = s.read(ctx, &a, func(c *client.Client) error {
		if naming.Equal(name, "localhost") || isHostName(name) { // Debian gives both a loopback address
			node, failed := a.thisNode(ctx, c)
			called = node != ""
			return failed
		}
		cluster, domain, failed := module.ClusterName(c)
		var nodes []string
		if failed == nil && byNode {
			nodes, failed = c.Names(client.Nodes)
		}
		called = slices.ContainsFunc(append(nodes, cluster), func(n string) bool { return naming.Equal(name, n) || naming.Equal(name, n+"."+domain) })
		return failed
	})
	if err != nil && time.Since(began) >= askNameTimeout {
		s.silent[key] = time.Now()
	}
	return called && err == nil
}

// printThisNode prints the name that this machine has in the cluster.
func (a *app) printThisNode(cmd *cobra.Command) error {
	return a.run(cmd.Context(), func(c *client.Client) error {
		node, err := a.thisNode(cmd.Context(), c)
		if err != nil {
			return err
		}
		if node == "" {
			return exit.Usagef("this machine is no node of the cluster at %s: name the node with -Name", c.Node())
		}
		return encodeJSON(cmd.OutOrStdout(), "", node)
	})
}

// thisNode returns the name that this machine has in the cluster of c, or "" if it is no member.
func (a *app) thisNode(ctx context.Context, c *client.Client) (node string, err error) {
	var localID string
	err = a.onThisNode().run(ctx, func(local *client.Client) (failed error) {
		if localID, failed = ops.ClusterID(local); failed == nil {
			_, node, failed = local.ClusterName()
		}
		return failed
	})
	if err != nil { // the node is stopped, or the user may not use its socket
		return nodeOfHost(c)
	}
	if id, failed := ops.ClusterID(c); id != localID {
		return "", failed
	}
	return node, nil
}

// nodeOfHost returns the node that has both the name and an address of this machine, or "".
func nodeOfHost(c *client.Client) (string, error) {
	host, err := os.Hostname()
	if err != nil {
		return "", err
	}
	host, _, _ = strings.Cut(host, ".")
	own, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	interfaces, err := ops.Rows(c, client.Interfaces, "Node", "Address")
	for _, row := range interfaces {
		node, address := row[2], row[3]
		if naming.Equal(node, host) && slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), address+"/") }) {
			return node, nil
		}
	}
	return "", err
}
