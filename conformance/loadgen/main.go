// Command loadgen measures a clusd node over the network: calls per second, latency and server CPU
// per call. For comparison, the same run measures Samba's RPC server, raw loopback TCP with the
// same message sizes, and the disk's fdatasync rate. It starts a temporary cluster of one or more
// nodes and connects only to servers that it started.
//
//	go run ./conformance/loadgen -bin bin/clusd [-work GetClusterName,QueryValue] [-conns 1,8] [-for 3s]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "loadgen:", err)
		os.Exit(1)
	}
}

// options are the flags.
type options struct {
	bin      string
	address  string
	dir      string
	works    []*work
	conns    []int
	nodes    int
	answer   string
	duration time.Duration
}

func parse(args []string) (*options, error) {
	f := flag.NewFlagSet("loadgen", flag.ContinueOnError)
	o := &options{}
	f.StringVar(&o.bin, "bin", "bin/clusd", "path of the clusd binary")
	f.StringVar(&o.address, "addr", "127.0.77.1", "loopback address of the first node")
	f.StringVar(&o.dir, "dir", "", "directory for the cluster's state, on the disk to measure (default: a temporary one)")
	f.DurationVar(&o.duration, "for", 3*time.Second, "time for each measurement")
	f.IntVar(&o.nodes, "nodes", 1, "number of nodes of the cluster; all calls go to the first")
	f.StringVar(&o.answer, "answer", "", "internal: run only the ping-pong server at this address")
	names := f.String("work", strings.Join(workNames(), ","), "workloads to measure, separated by commas")
	conns := f.String("conns", "1,8,32,256", "numbers of connections")
	if err := f.Parse(args); err != nil {
		return nil, err
	}
	for name := range strings.SplitSeq(*names, ",") {
		w := workNamed(name)
		if w == nil {
			return nil, fmt.Errorf("-work: %q is not allowed; allowed: %s", name, strings.Join(workNames(), ", "))
		}
		o.works = append(o.works, w)
	}
	for s := range strings.SplitSeq(*conns, ",") {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 || n > 1000 {
			return nil, fmt.Errorf("-conns: %q is not allowed; allowed: numbers from 1 to 1000, separated by commas", s)
		}
		o.conns = append(o.conns, n)
	}
	return o, nil
}

func run(args []string, out io.Writer) error {
	o, err := parse(args)
	if err != nil {
		return err
	}
	if o.answer != "" {
		return runEchoServer(o.answer, out)
	}
	runtime.GOMAXPROCS(max(1, runtime.NumCPU()/2)) // leave CPUs for the servers

	for _, part := range []func(io.Writer) error{o.cluster, o.peer, o.limits} { // sequentially, because they share the address and the CPUs
		if err := part(out); err != nil {
			return err
		}
	}
	return nil
}

// cluster measures clusd.
func (o *options) cluster(out io.Writer) error {
	srv, err := startCluster(o.bin, o.address, o.dir, o.nodes)
	if err != nil {
		return err
	}
	defer srv.stop()
	heading(out, "closed loop")
	if err := o.closedLoops(srv, o.works, out); err != nil {
		return err
	}
	heading(out, "open loop")
	for _, rate := range []int{1000, 4000, 8000} {
		r, err := openLoop(context.Background(), srv, o.works[0], 32, rate, o.duration)
		if err != nil {
			return fmt.Errorf("%s at %d per second: %w", o.works[0].name, rate, err)
		}
		fmt.Fprintln(out, r.row(o.works[0].name, 32))
	}
	return nil
}

func heading(out io.Writer, what string) {
	fmt.Fprintf(out, "\n%-22s %6s %12s %9s %9s %14s\n", what, "conns", "per second", "p50 us", "p99 us", "server us/op")
}

func (o *options) closedLoops(s *server, works []*work, out io.Writer) error {
	for _, w := range works {
		for _, n := range o.conns {
			r, err := closedLoop(context.Background(), s, w, n, o.duration)
			if err != nil {
				return fmt.Errorf("%s with %d connections: %w", w.name, n, err)
			}
			fmt.Fprintln(out, r.row(w.name, n))
		}
	}
	return nil
}

// peer measures Samba's RPC server with the workloads that it also supports.
func (o *options) peer(out io.Writer) error {
	dir, err := os.MkdirTemp("", "loadgen-samba-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // a leftover directory is harmless
	samba, err := startSamba(o.address, dir)
	if errors.Is(err, errNoPeer) {
		fmt.Fprintf(out, "\n%v\n", err)
		return nil
	}
	if err != nil {
		return err
	}
	defer samba.stop()
	heading(out, "Samba, closed loop")
	return o.closedLoops(samba, slices.DeleteFunc(works(), func(w *work) bool { return w.iface != mgmt }), out)
}

// limits measures the upper bounds set by the loopback interface and the disk.
func (o *options) limits(out io.Writer) error {
	heading(out, "limits")
	echo, err := startEchoServer(o.address)
	if err != nil {
		return err
	}
	defer echo.stop()
	for _, n := range o.conns {
		r, failed := pingPong(echo, n, o.duration)
		if failed != nil {
			return fmt.Errorf("TCP ping-pong: %w", failed)
		}
		fmt.Fprintln(out, r.row("TCP ping-pong", n))
	}
	r, err := fdatasync(o.dir, o.duration)
	if err != nil {
		return fmt.Errorf("fdatasync: %w", err)
	}
	fmt.Fprintln(out, r.row("append 256 + fdatasync", 1))
	return nil
}
