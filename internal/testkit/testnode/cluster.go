package testnode

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Cluster is a running `clusd dev`, which has one process for each node.
type Cluster struct {
	Cmd     *exec.Cmd
	Name    string
	Dir     string
	Nodes   []Node // NODE1 is the first
	Printed string // the standard output up to and including the READY line

	drain sync.WaitGroup // discards the later output
}

// Node is a node of a Cluster.
type Node struct {
	Address  string
	EPM, RPC string // the ports of the endpoint mapper and of the RPC interfaces
	Dir      string
}

// Host returns the node's address in the form that clusctl takes.
func (n Node) Host() string { return net.JoinHostPort(n.Address, n.EPM) }

// File returns the path of a file of the node, such as clusd.yaml.
func (n Node) File(name string) string { return filepath.Join(n.Dir, name) }

// PID returns the ID of the node's process.
func (n Node) PID() (int, error) {
	text, err := os.ReadFile(n.File("clusd.pid"))
	if err != nil {
		return 0, fmt.Errorf("find the node's process: %w", err)
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// Launch starts cmd, which runs `clusd dev`, and returns when clients can connect. The caller must
// call Stop or Wait. The standard error is that of this process, unless cmd has its own.
func Launch(cmd *exec.Cmd) (*Cluster, error) {
	if cmd.Stderr == nil {
		cmd.Stderr = os.Stderr
	}
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err = cmd.Start(); err != nil {
		return nil, fmt.Errorf("start clusd dev: %w", err)
	}
	c := &Cluster{Cmd: cmd}
	defer c.killAfterTimeout().Stop()
	if !c.readUntilReady(out) {
		return nil, errors.Join(fmt.Errorf("clusd dev ended without READY, after printing:\n%s", c.Printed), c.Wait())
	}
	c.drain.Go(func() { _, _ = io.Copy(io.Discard, out) })
	return c, nil
}

// readUntilReady fills in the cluster from its output, and reports whether that has a READY line.
func (c *Cluster) readUntilReady(out io.Reader) bool {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		c.Printed += lines.Text() + "\n"
		line, dir, _ := strings.Cut(lines.Text(), " dir=") // the last field, which may contain spaces
		fields := map[string]string{}
		for field := range strings.FieldsSeq(line) {
			key, value, _ := strings.Cut(field, "=")
			fields[key] = value
		}
		n := Node{Address: fields["address"], EPM: fields["epm"], RPC: fields["rpc"], Dir: dir}
		switch {
		case strings.HasPrefix(line, "NODE node="):
			c.Nodes = append(c.Nodes, n)
		case strings.HasPrefix(line, "READY "): // it describes the cluster and its first node
			c.Name, c.Dir = fields["cluster"], dir
			n.Dir = filepath.Join(dir, "node1")
			c.Nodes = append([]Node{n}, c.Nodes...)
			return true
		}
	}
	return false
}

// Stop stops the cluster, and returns the result of Wait.
func (c *Cluster) Stop() error {
	_ = c.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	return c.Wait()
}

// Wait waits until `clusd dev` has exited, and kills it after Timeout. It returns an error unless
// every node has stopped cleanly.
func (c *Cluster) Wait() error {
	defer c.killAfterTimeout().Stop()
	defer c.drain.Wait()
	if err := c.Cmd.Wait(); err != nil {
		return fmt.Errorf("clusd dev: %w", err)
	}
	return nil
}

func (c *Cluster) killAfterTimeout() *time.Timer {
	return time.AfterFunc(Timeout, func() { _ = c.Cmd.Process.Kill() })
}
