package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/lifecycle"
	"clusd/cmd/clusctl/internal/logins"
	"clusd/cmd/clusctl/internal/module"
	naming "clusd/internal/api/names"
	"clusd/internal/api/service"
	"clusd/internal/frontend/exit"
	"clusd/internal/host/controlsock"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// serviceRequest asks to start or stop a node or a cluster.
type serviceRequest struct {
	service.Options
	lifecycle.Wait
	Node string // empty for this machine
}

// serviceReply has the facts of the node or cluster, because the module may be unable to read them.
type serviceReply struct {
	Row     module.Row
	Cluster string // a better value for -Cluster, or empty
}

func (a *app) serviceOperations() map[string]moduleOperation {
	return map[string]moduleOperation{
		"find-node": a.onNode(func(_ context.Context, _ *lifecycle.Cluster, n *lifecycle.Node, _ *serviceRequest) (module.Row, error) {
			return module.Row{"Name": n.Name}, nil
		}),
		"start-node": a.onNode(func(ctx context.Context, c *lifecycle.Cluster, n *lifecycle.Node, r *serviceRequest) (module.Row, error) {
			return c.StartNode(ctx, n, r.Options, r.Wait)
		}),
		"stop-node": a.onNode(func(ctx context.Context, c *lifecycle.Cluster, n *lifecycle.Node, r *serviceRequest) (module.Row, error) {
			return c.StopNode(ctx, n, r.Wait)
		}),
		"start-cluster": a.onServices(func(cmd *cobra.Command, c *lifecycle.Cluster, r *serviceRequest) (module.Row, error) {
			return c.Start(cmd.Context(), r.Wait)
		}),
		"stop-cluster": a.onServices(func(cmd *cobra.Command, c *lifecycle.Cluster, r *serviceRequest) (module.Row, error) {
			return nil, c.Stop(cmd.Context(), r.Wait)
		}),
		"remove-cluster": a.removeCluster, "clear-node": decoded(a.clearNode), "add-addresses": answering(a, module.AddAddresses),
		"log": decoded(a.logForModule), "tests": decoded(listChecks), "validate": decoded(a.validateForModule),
		"level-can-rise": answering(a, module.LevelCanRise), "raise-level": answering(a, module.RaiseLevel),
	}
}

// onServices returns an operation on a cluster that may be stopped. Its dry run does nothing.
func (a *app) onServices(do func(*cobra.Command, *lifecycle.Cluster, *serviceRequest) (module.Row, error)) moduleOperation {
	return decoded(func(cmd *cobra.Command, r *serviceRequest) error {
		c, better, err := a.findNamedServices(cmd)
		if err != nil || isSet(cmd, "dry-run") {
			return err
		}
		row, err := do(cmd, c, r)
		if err != nil {
			return err
		}
		return encodeJSON(cmd.OutOrStdout(), "", serviceReply{row, better})
	})
}

func (a *app) onNode(do func(context.Context, *lifecycle.Cluster, *lifecycle.Node, *serviceRequest) (module.Row, error)) moduleOperation {
	return a.onServices(func(cmd *cobra.Command, c *lifecycle.Cluster, r *serviceRequest) (module.Row, error) {
		switch n := a.serviceNode(cmd, c, r.Node); {
		case n != nil:
			return do(cmd.Context(), c, n, r)
		case c.Members == nil:
			return nil, errors.New("the node that answers does not know the cluster's nodes: use Start-Cluster, or name a running node with -Cluster")
		case meansThisMachine(r.Node):
			return nil, exit.Usagef("this machine is no node of cluster %s: name the node with -Name", c.Cluster)
		}
		return nil, exit.Errorf(exit.NotFound, "node %q: %w", r.Node, client.Status(win32.ErrClusterNodeNotFound))
	})
}

func meansThisMachine(name string) bool {
	return name == "" || name == "." || naming.Equal(name, "localhost")
}

// serviceNode returns the node that a name means, or nil.
func (a *app) serviceNode(cmd *cobra.Command, c *lifecycle.Cluster, name string) *lifecycle.Node {
	if !meansThisMachine(name) {
		return c.Named(name)
	}
	if c.Socket != nil {
		return c.Named(c.Node)
	}
	name, _ = os.Hostname() // without one, no node matches
	if local, err := a.onThisNode().findServices(cmd); err == nil {
		name = local.Node
	}
	own, _ := net.InterfaceAddrs()
	n := c.Named(name)
	if n == nil || !slices.ContainsFunc(own, func(at net.Addr) bool { return slices.Contains(n.Addresses, strings.Split(at.String(), "/")[0]) }) {
		return nil
	}
	return n
}

func (a *app) serviceAccess(cmd *cobra.Command) (*lifecycle.Access, error) {
	cfg, err := a.config(cmd.Context())
	if err != nil {
		return nil, err
	}
	access := &lifecycle.Access{Config: cfg, Warn: func(format string, args ...any) {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", printable.String(fmt.Sprintf(format, args...)))
	}}
	if cfg.Local == nil {
		return access, nil
	}
	control, err := a.controlSocket()
	open := func(path string) func(context.Context) (net.Conn, error) { // without patience, because the node may be stopped
		return func(ctx context.Context) (net.Conn, error) {
			conn, failed := controlsock.OpenClusAPI(ctx, path)
			if errors.Is(failed, fs.ErrPermission) {
				failed = needsRoot()
			}
			return conn, failed
		}
	}
	access.Local, access.Socket = open(control), open(filepath.Join(filepath.Dir(control), controlsock.ServiceName))
	return access, err
}

func (a *app) findServices(cmd *cobra.Command) (*lifecycle.Cluster, error) {
	access, err := a.serviceAccess(cmd)
	if err != nil {
		return nil, err
	}
	return lifecycle.Find(cmd.Context(), access)
}

// findNamedServices does for a stopped cluster what appFor does for a running one: the value of
// -Cluster may name the default or the local cluster. better then is the name of that cluster.
func (a *app) findNamedServices(cmd *cobra.Command) (c *lifecycle.Cluster, better string, err error) {
	named, standard := *a, *a
	c, err = named.findServices(cmd)
	if code := exit.Code(err); code != exit.Usage && code != exit.NoServer || len(a.hosts) != 1 {
		return c, "", err
	}
	name := a.hosts[0]
	if strings.ContainsAny(name, ",:.") && !isHostName(name) || a.isSaved(name) {
		return nil, "", err
	}
	// Two clusters may have nodes of the same name, so those count only if the name leads nowhere else.
	_, unknown := errors.AsType[*net.DNSError](err)
	byNode := unknown || exit.Code(err) == exit.Usage || meansThisMachine(name) || isHostName(name)
	standard.hosts = nil
	for _, other := range []*app{&standard, a.onThisNode()} {
		found, failed := other.findServices(cmd)
		if failed == nil && (naming.Equal(found.Cluster, name) || byNode && a.serviceNode(cmd, found, name) != nil) {
			return found, found.Cluster, nil
		}
	}
	return nil, "", err
}

func isHostName(name string) bool {
	own, _ := os.Hostname() // without one, nothing matches
	label, _, _ := strings.Cut(own, ".")
	return naming.Equal(name, own) || naming.Equal(name, label)
}

// removeCluster also removes the logins of the cluster, which would hide a new one of its name.
func (a *app) removeCluster(cmd *cobra.Command) error {
	c, _, err := a.findNamedServices(cmd)
	if err != nil {
		return err
	}
	if isSet(cmd, "dry-run") {
		return c.CheckRemoval(cmd.Context())
	}
	if err = c.Remove(cmd.Context()); err != nil {
		return err
	}
	gone := &logins.Login{Cluster: c.Cluster, ClusterID: c.ClusterID, Hosts: slices.Clone(c.Nodes)}
	for _, m := range c.Members {
		gone.Hosts = append(gone.Hosts, m.Addresses...)
	}
	isGone := func(l *logins.Login) bool { return l.SameCluster(gone) }
	saved, err := a.loadLogins()
	if err == nil && slices.ContainsFunc(saved.All, isGone) {
		_, err = a.updateLogins(func(s *logins.Set) error {
			for _, l := range slices.Clone(s.All) {
				if isGone(l) {
					s.Remove(l)
				}
			}
			return nil
		})
	}
	if err != nil {
		c.Warn("the cluster is removed, but its login is not: %v", err)
	}
	return nil
}

func (a *app) clearNode(cmd *cobra.Command, r *struct{ Node string }) error {
	if meansThisMachine(r.Node) {
		r.Node = "localhost"
	}
	machines, err := parseTargets([]string{r.Node})
	if err != nil || isSet(cmd, "dry-run") {
		return err
	}
	host := strings.ToLower(machines[0].Host) // nodes have capitals, but the Host lines of ssh do not
	machines[0].Host = host
	former, _, _ := a.findNamedServices(cmd) // it may no longer exist
	var direct *lifecycle.Access
	switch {
	case host == "localhost" || isHostName(host):
		direct, _ = a.onThisNode().serviceAccess(cmd) // only for root
	case former != nil && former.Socket == nil:
		direct = former.At(host)
	default:
		named := *a
		named.login, named.hosts = nil, []string{host}
		direct, _ = named.serviceAccess(cmd) // only with an account
	}
	return lifecycle.Clear(cmd.Context(), machines[0], former, direct)
}
