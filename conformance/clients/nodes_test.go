//go:build system || long

package clients

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"

	"clusd/conformance/suite"
	"clusd/internal/testkit/testnode"
)

// member is one node of a cluster of several.
type member struct {
	number       int // from 1
	address, rpc string
	dir          string
	token        string // the token with which it rejoined
}

func (m *member) config() string { return filepath.Join(m.dir, "clusd.yaml") }

// startMembers runs clusd dev with three nodes. Its exit status is ignored, because the tests kill
// nodes.
func startMembers(t *testing.T) []*member {
	t.Helper()
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), 11, "--nodes", "3")
	if err != nil {
		t.Fatal(err)
	}
	var members []*member
	t.Cleanup(func() {
		for _, m := range members {
			if log, _ := os.ReadFile(filepath.Join(m.dir, "clusd.log")); t.Failed() {
				t.Logf("end of the log of node %d:\n%s", m.number, log[max(0, len(log)-4000):])
			}
		}
		_ = c.stop()
	})
	for i, n := range c.dev.Nodes {
		members = append(members, &member{number: i + 1, address: n.Address, rpc: n.RPC, dir: n.Dir})
	}
	return members
}

// status is what clusd status prints on the node.
func (m *member) status(t *testing.T) string {
	t.Helper()
	out, err := output(t, demo.cmd.Path, "status", "--config", m.config())
	if err != nil {
		t.Fatalf("status: %v\n%s", err, out)
	}
	return out
}

// kill ends the node's process as kill -9 does.
func (m *member) kill(t *testing.T) {
	t.Helper()
	pid, err := m.pid()
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (m *member) pid() (int, error) {
	text, err := os.ReadFile(filepath.Join(m.dir, "clusd.pid"))
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// restart runs the node again, on the same RPC port.
func (m *member) restart(t *testing.T) error {
	t.Helper()
	text, err := os.ReadFile(m.config())
	if err != nil {
		return err
	}
	if !strings.Contains(string(text), "  port: "+m.rpc) {
		text = []byte(strings.Replace(string(text), "rpc:\n", "rpc:\n  port: "+m.rpc+"\n", 1))
	}
	if err = os.WriteFile(m.config(), text, 0o600); err != nil {
		return err
	}
	cmd := exec.Command(demo.cmd.Path, "run", "--config", m.config())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	log, err := os.OpenFile(filepath.Join(m.dir, "clusd.log"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err = errors.Join(cmd.Start(), log.Close()); err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-ended
	})
	return nil
}

// gone waits until the node's process, if any, has exited.
func (m *member) gone(ctx context.Context) error {
	pid, err := m.pid()
	for tick := time.Tick(10 * time.Millisecond); err == nil; {
		if err = syscall.Kill(pid, 0); err != nil {
			break
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if errors.Is(err, syscall.ESRCH) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// spare lets the suite stop and evict the node. by is a node that keeps running.
func (m *member) spare(t *testing.T, by *member) *suite.Spare {
	t.Helper()
	return &suite.Spare{Node: fmt.Sprint("NODE", m.number), Do: func(ctx context.Context, verb string) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		if verb == "stop" {
			pid, err := m.pid()
			return errors.Join(err, syscall.Kill(pid, syscall.SIGTERM), m.gone(ctx))
		}
		if verb == "join" {
			if err := m.gone(ctx); err != nil {
				return err
			}
			token, err := exec.CommandContext(ctx, demo.cmd.Path, "token", "create", "--config", by.config()).Output()
			if err != nil {
				return err
			}
			m.token = strings.TrimSpace(string(token))
			out, err := exec.CommandContext(ctx, demo.cmd.Path, "join", by.address, "--token", m.token, "--config", m.config()).CombinedOutput()
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
		}
		return m.restart(t)
	}}
}

// nodeSession is a connection to a node, with a key open there.
type nodeSession struct {
	ctx context.Context
	cli clusapi3.Clusapi3Client
	key *clusapi3.Key
}

const sharedKey = "TestNodes"

func (m *member) connect(t *testing.T) *nodeSession {
	t.Helper()
	testnode.Wait(t, func() error { // a starting node gets its lease before it opens its port
		conn, err := net.Dial("tcp", net.JoinHostPort(m.address, m.rpc))
		if err == nil {
			err = conn.Close()
		}
		return err
	})
	ctx, clients, hangUp := dialGoPort(t, m.address, m.rpc, 1, dcerpc.WithNDR20())
	t.Cleanup(hangUp)
	s := &nodeSession{ctx: ctx, cli: clients[0]}
	// After an election a node answers ERROR_CLUSTER_NODE_NOT_READY for a moment.
	testnode.Wait(t, func() error {
		root, err := s.cli.GetRootKey(ctx, &clusapi3.GetRootKeyRequest{DesiredAccess: allAccess})
		if root == nil || root.Status != 0 {
			return fmt.Errorf("root key of node %d: %w", m.number, err)
		}
		key, err := s.cli.CreateKey(ctx, &clusapi3.CreateKeyRequest{Key: root.Return, SubKey: sharedKey, DesiredAccess: allAccess})
		if key == nil || key.Status != 0 {
			return fmt.Errorf("key at node %d: %w", m.number, err)
		}
		s.key = key.Return
		return nil
	})
	return s
}

func (s *nodeSession) set(value string) error {
	r, err := s.cli.SetValue(s.ctx, &clusapi3.SetValueRequest{
		Key: s.key, ValueName: "v", Type: regBinary, Data: []byte(value), DataLength: uint32(len(value)),
	})
	if err == nil && r.Return != 0 {
		err = fmt.Errorf("status %d", r.Return)
	}
	return err
}

// get reads the value. It retries while the node has no lease, but any answer must be correct.
func (s *nodeSession) get(t *testing.T) (value string) {
	t.Helper()
	testnode.Wait(t, func() (err error) {
		value, err = s.query()
		return err
	})
	return value
}

func (s *nodeSession) query() (string, error) {
	r, err := s.cli.QueryValue(s.ctx, &clusapi3.QueryValueRequest{Key: s.key, ValueName: "v", DataLength: 100})
	if err == nil && r.Return != 0 {
		err = fmt.Errorf("status %d", r.Return)
	}
	if err != nil {
		return "", err
	}
	return string(r.Data[:min(len(r.Data), int(r.RequiredLength))]), nil
}

// stateOf asks for the state of a node.
func (s *nodeSession) stateOf(m *member) (uint32, error) {
	node, err := s.cli.OpenNode(s.ctx, &clusapi3.OpenNodeRequest{NodeName: fmt.Sprint("NODE", m.number)})
	if node == nil || node.Status != 0 {
		return 0, fmt.Errorf("open node %d: %w", m.number, err)
	}
	state, err := s.cli.GetNodeState(s.ctx, &clusapi3.GetNodeStateRequest{Node: node.Return})
	if err != nil || state.Return != 0 {
		return 0, fmt.Errorf("state of node %d: %+v: %w", m.number, state, err)
	}
	return state.State, nil
}

// waitState waits for a node to have a state. With leases of 1 s, a running node may be Down
// briefly.
func (s *nodeSession) waitState(t *testing.T, m *member, want uint32) {
	t.Helper()
	testnode.Wait(t, func() error {
		got, err := s.stateOf(m)
		if err == nil && got != want {
			err = fmt.Errorf("state of node %d is %d, want %d", m.number, got, want)
		}
		return err
	})
}

// setLease sets the lease to threshold times 250 ms.
func setLease(t *testing.T, members []*member, threshold byte, want string) {
	t.Helper()
	const number = 4 // REG_DWORD
	s := members[0].connect(t)
	testnode.Wait(t, func() error {
		root, err := s.cli.GetRootKey(s.ctx, &clusapi3.GetRootKeyRequest{DesiredAccess: allAccess})
		if root == nil || root.Status != 0 {
			return fmt.Errorf("root key: %w", err)
		}
		r, err := s.cli.SetValue(s.ctx, &clusapi3.SetValueRequest{
			Key: root.Return, ValueName: "SameSubnetThreshold", Type: number, Data: []byte{threshold, 0, 0, 0}, DataLength: 4,
		})
		if err == nil && r.Return != 0 {
			err = fmt.Errorf("status %d", r.Return)
		}
		return err
	})
	for _, m := range members {
		testnode.Wait(t, func() error {
			if out := m.status(t); !strings.Contains(out, "lease "+want+" ") {
				return errors.New(out)
			}
			return nil
		})
	}
}

// writeAndReadOnAll writes a value through each of the nodes, and immediately reads it through all
// of them.
func writeAndReadOnAll(t *testing.T, members []*member, round string) {
	t.Helper()
	var sessions []*nodeSession
	for _, m := range members {
		sessions = append(sessions, m.connect(t))
	}
	for n := range 20 {
		for i, s := range sessions {
			want := fmt.Sprintf("%s, %d by node %d", round, n, members[i].number)
			testnode.Wait(t, func() error { return s.set(want) })
			for k, other := range sessions {
				if got := other.get(t); got != want {
					t.Fatalf("read %q from node %d, want %q", got, members[k].number, want)
				}
			}
		}
	}
}

var leaderRow = regexp.MustCompile(`(?m) NODE(\d) .* leader `)

// leader waits until there is a leader, and returns it and the other nodes.
func leader(t *testing.T, members []*member) (leads *member, others []*member) {
	t.Helper()
	testnode.Wait(t, func() error {
		s := members[0].status(t)
		row := leaderRow.FindStringSubmatch(s)
		if row == nil {
			return errors.New("no leader in\n" + s)
		}
		leads, others = without(members, int(row[1][0]-'0'))
		return nil
	})
	return leads, others
}

// without returns the node with the given number, and the remaining nodes.
func without(members []*member, number int) (one *member, others []*member) {
	for _, m := range members {
		if m.number == number {
			one = m
		} else {
			others = append(others, m)
		}
	}
	return one, others
}

// Every node serves all calls, and a write on one node is immediately visible on all. The others
// keep serving when a node is killed, and that node returns with the same data.
func TestNodes(t *testing.T) {
	members := startMembers(t)
	setLease(t, members, 40, "10s") // a slow machine must not cost a lease in the first part
	(&cluster{address: members[0].address, rpc: members[0].rpc}).settled(t)
	for _, m := range members {
		out, err := rpcclient(t, binding(m.address, "seal", "ntlm"), user+"%"+password, "clusapi_get_cluster_name")
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		wantLines(t, out, "ClusterName: "+clusterName, fmt.Sprint("NodeName: NODE", m.number))
	}
	spare := members[2].spare(t, members[0]) // members[0] keeps running
	target := suite.Target{Host: members[1].address, Admin: suite.Account{User: user, Password: password}, Spare: spare}
	runSuite(t, target, "^EvictNode: and join again", 1)
	noSecrets(t, members)
	setLease(t, members, 4, "1s")
	writeAndReadOnAll(t, members, "all")
	for _, who := range []string{"leader", "follower"} {
		killed, others := leader(t, members)
		if who == "follower" {
			killed, others = without(members, others[0].number)
		}
		killed.kill(t)
		writeAndReadOnAll(t, others, "without the "+who)
		last := others[0].connect(t).get(t)
		down := regexp.MustCompile(fmt.Sprintf(`(?m) NODE%d .* down `, killed.number))
		testnode.Wait(t, func() error {
			if s := others[0].status(t); !down.MatchString(s) {
				return errors.New(s)
			}
			return nil
		})
		for _, m := range members {
			want := uint32(nodeUp)
			if m == killed {
				want = nodeDown
			}
			others[0].connect(t).waitState(t, m, want)
		}
		if err := killed.restart(t); err != nil {
			t.Fatal(err)
		}
		testnode.Wait(t, func() error {
			if s := others[0].status(t); strings.Count(s, " true ") != len(members) {
				return errors.New(s)
			}
			return nil
		})
		if got := killed.connect(t).get(t); got != last {
			t.Errorf("node %d is back with %q, want %q", killed.number, got, last)
		}
		writeAndReadOnAll(t, members, "after the "+who)
	}
}
