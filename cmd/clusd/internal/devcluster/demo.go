package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/api/reason"
	"clusd/opnums/client"
)

// Limits on the wait for the service or for a node.
const (
	startTimeout    = time.Minute
	failoverTimeout = 10 * time.Second
)

// SafeNodes is the size of the smallest cluster that survives the loss of any node.
const SafeNodes = 3

// Demo is a temporary cluster that runs a small service and narrates its failovers.
type Demo struct {
	Cluster
	AddrGiven  bool // --addr was given
	NodesGiven bool // --nodes was given

	first     netip.Addr // of the first node
	hello     helloClient
	narrator  narrator
	followers sync.WaitGroup
}

// Run creates the cluster and the service, carries out steps until ctx is done, and cleans up.
func (d *Demo) Run(ctx context.Context, out io.Writer) error {
	addr, err := d.check()
	if err != nil {
		return err
	}
	steps, addr, err := d.claimAddress(addr)
	if err != nil {
		return err
	}
	defer steps.Close()
	if d.Dir == "" { // a kept cluster needs the same ports in each run
		d.avoidUsedPorts(addr)
	} else if !d.NodesGiven && node.HasDatabase(&config.Config{Dir: d.nodeDir(1)}) {
		d.Nodes = 1 // start its members, and add none
	}
	if err = tryPort(addr, d.port(helloPort)); err != nil {
		return exit.Errorf(exit.InUse, "open the service's port: %w", err)
	}
	d.hello = newHelloClient(&d.Cluster, netip.AddrPortFrom(addr, d.port(helloPort)))
	return d.runOn(ctx, out, addr, steps)
}

// RunOnNetwork is like Run, but offers the cluster to this machine's network on the given addresses.
func (d *Demo) RunOnNetwork(ctx context.Context, out io.Writer, addresses string) (err error) {
	if _, err = d.check(); err != nil {
		return err
	}
	if d.offer, err = openOffer(ctx, addresses, d.Nodes); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("--network: %w", err)
	}
	defer func() { err = errors.Join(err, d.offer.network.Close()) }()
	d.SMB, d.AddrGiven = true, true
	steps, addr, err := d.claimAddress(d.offer.nodes[0])
	if err != nil {
		return err
	}
	defer steps.Close()
	d.hello = newHelloClient(&d.Cluster, netip.AddrPortFrom(netip.MustParseAddr(DefaultAddress), helloPort))
	return d.runOn(ctx, out, addr, steps)
}

// runOn runs the demo with its first node on an address.
func (d *Demo) runOn(ctx context.Context, out io.Writer, addr netip.Addr, steps net.Listener) error {
	d.first, d.Addr, d.narrator.out = addr, addr.String(), out
	return d.run(ctx, out, addr, func() error {
		defer d.forgetKilled(context.WithoutCancel(ctx))
		return d.play(ctx, out, steps)
	})
}

// forgetKilled drops the killed nodes, which stop would report as failures. It waits for their
// guardians, which still write to the nodes' directories.
func (d *Demo) forgetKilled(ctx context.Context) {
	d.running = slices.DeleteFunc(d.running, func(p *process) bool {
		return p.killed() && retry(ctx, failoverTimeout, func() error { return node.CheckNoGuardian(&config.Config{Dir: p.dir}) }) == nil
	})
}

// claimAddress opens the socket for steps. If another demo has the default address, a temporary
// cluster takes 127.0.1.1, 127.0.2.1 and so on.
func (d *Demo) claimAddress(addr netip.Addr) (net.Listener, netip.Addr, error) {
	for {
		l, err := net.Listen("unix", stepSocket(addr))
		if !errors.Is(err, syscall.EADDRINUSE) {
			return l, addr, err
		}
		next := addr.As4()
		next[2]++
		if d.AddrGiven || d.Dir != "" || next[2] == 0 {
			return nil, addr, exit.Errorf(exit.InUse, "another demo runs on %s: end it, or choose another address with --addr", addr)
		}
		addr = netip.AddrFrom4(next)
	}
}

// play starts the service on the running cluster, and then serves steps until ctx is done.
func (d *Demo) play(ctx context.Context, out io.Writer, steps net.Listener) error {
	defer d.followers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o := &observer{}
	for _, p := range d.running {
		o.dirs = append(o.dirs, p.dir)
	}
	answer, err := d.startService(ctx, o)
	if err != nil {
		err = fmt.Errorf("start the demo's service: %w", err)
	} else if d.offer != nil {
		err = d.offer.prepare(ctx, o)
	}
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	var facts []string
	narrateCluster := d.offer == nil // on the network, its questions would fill the recording
	if narrateCluster {
		facts = o.facts(ctx)
	}
	d.printSteps(out)
	d.printReady(out, d.first)
	fmt.Fprintln(out)
	d.narrator.say("service: %q", answer)
	if narrateCluster {
		d.followers.Go(func() { d.narrator.followCluster(ctx, o, facts) })
	}
	d.followers.Go(func() { d.narrator.followService(ctx, d.hello, answer) })
	for _, p := range d.running {
		d.followers.Go(func() { d.narrator.followProcess(ctx, p) })
	}
	return serveSteps(ctx, steps, func(s Step) (string, error) {
		switch s {
		case Ask:
			return d.ask(ctx, failoverTimeout)
		case Kill:
			return d.kill(ctx)
		case Revive:
			return d.revive(ctx)
		}
		return "", fmt.Errorf("unknown step %q", s)
	})
}

// startService deploys the service and returns its first answer.
func (d *Demo) startService(ctx context.Context, o *observer) (string, error) {
	err := retry(ctx, startTimeout, func() error {
		return o.call(ctx, func(c *client.Client) error { return deployHello(c, d.hello.at) })
	})
	if err != nil {
		return "", err
	}
	if err = d.waitMembers(ctx); err != nil {
		return "", err
	}
	return d.ask(ctx, startTimeout)
}

// waitMembers waits until all nodes are active, and in a cluster of three or more, until three have
// a vote. Only then does the cluster survive a kill.
func (d *Demo) waitMembers(ctx context.Context) error {
	return retry(ctx, startTimeout, func() error {
		for _, p := range d.running {
			var s status.Node
			if err := node.Call(ctx, &config.Config{Dir: p.dir}, http.MethodGet, "/status", nil, &s); err != nil {
				return err
			}
			if !status.IsActive(s.Status) {
				return fmt.Errorf("%s is not active: %s", p.name(), status.StateText(s.Status))
			}
			voters := slices.DeleteFunc(s.Copies, func(c clusdb.CopyStatus) bool { return !c.Voter })
			if d.Nodes >= SafeNodes && len(voters) < SafeNodes {
				return fmt.Errorf("only %d nodes have a vote", len(voters))
			}
		}
		return nil
	})
}

func (d *Demo) printSteps(out io.Writer) {
	command := func(s Step) string {
		line := reason.ShellQuote(programPath("clusd")) + " demo " + string(s)
		if d.Addr != DefaultAddress {
			line += " --addr " + d.Addr
		}
		return line
	}
	d.printAccount(out, d.first)
	if port := d.ready[0][node.NotifyHTTP]; port != "" {
		fmt.Fprintf(out, "The console is at https://%s:%s/, and on each other node.\n", d.Addr, port)
	}
	service := "A service at " + helloURL(d.hello.at)
	if d.offer != nil { // it is on a node's own loopback interface
		service = "The service in the group " + helloGroup
	}
	fmt.Fprintf(out, `%s answers with the name of its node. In another terminal:

  Ask the service:      %s
  Kill its node:        %s
  Bring the node back:  %s

To manage the cluster:

%s
`, service, command(Ask), command(Kill), command(Revive), d.clusctlExample())
	if d.Nodes < SafeNodes {
		fmt.Fprintln(out, "\nWith fewer than three nodes, the loss of one can stop the cluster.")
	}
	if d.offer != nil {
		d.offer.printWindowsSteps(out, &d.Cluster)
	}
}

// ask returns the service's answer. It waits for one, as any client must during a failover.
func (d *Demo) ask(ctx context.Context, timeout time.Duration) (answer string, err error) {
	err = retry(ctx, timeout, func() error {
		answer, err = d.hello.ask(ctx)
		return err
	})
	return answer, err
}

// kill sends SIGKILL to the node that the service names.
func (d *Demo) kill(ctx context.Context) (string, error) {
	answer, err := d.ask(ctx, failoverTimeout)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(d.running, func(p *process) bool { return greeting+p.name() == answer })
	if i < 0 {
		return "", fmt.Errorf("the answer %q names no node of this demo", answer)
	}
	p := d.running[i]
	if err = p.cmd.Process.Kill(); err != nil {
		return "", fmt.Errorf("kill %s: %w", p.name(), err)
	}
	<-p.done
	// The service outlives its node for a moment, until the node's guardian has stopped it.
	return "Killed " + p.name() + ".", retry(ctx, failoverTimeout, func() error {
		if now, _ := d.hello.ask(ctx); now == answer {
			return fmt.Errorf("%s was killed, but its service still answers", p.name())
		}
		return nil
	})
}

// revive starts all nodes that have ended, and waits until they are ready. They start together,
// because they may need each other for a majority.
func (d *Demo) revive(ctx context.Context) (string, error) {
	var started []int
	for i, old := range d.running {
		if !old.ended() {
			continue
		}
		p, err := d.launch(i, filepath.Join(old.dir, "clusd.yaml"))
		if err != nil {
			return "", err
		}
		d.running[i] = p
		started = append(started, i)
		d.narrator.say("process: %s has started", p.name())
		d.followers.Go(func() { d.narrator.followProcess(ctx, p) })
	}
	if started == nil {
		return "All nodes are running.", nil
	}
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var lines []string
	for _, i := range started {
		p := d.running[i]
		ready, err := p.waitReady(starting)
		if err != nil {
			return "", err
		}
		if ready == nil {
			return "", fmt.Errorf("%s is not ready: see %s", p.name(), p.logFile())
		}
		d.ready[i] = ready
		lines = append(lines, p.name()+" is back.")
	}
	if err := d.waitMembers(starting); err != nil {
		return "", err
	}
	// Without port 135, the endpoint mapper has a new port after each start.
	return strings.Join(lines, "\n"), d.renewProfiles(d.first)
}

// retry calls fn until it succeeds, the timeout passes or ctx is done. It returns fn's last error.
func retry(ctx context.Context, timeout time.Duration, fn func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		if err := fn(); err == nil || !pause(ctx) {
			return err
		}
	}
}
