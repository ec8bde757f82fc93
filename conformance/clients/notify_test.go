//go:build system || long

package clients

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi2/v2"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/internal/testkit/testnode"
)

// listener receives the events for new groups from one node.
type listener struct {
	member *member
	names  chan string
}

const (
	typeCluster  = 1
	groupAddedV2 = 4
	groupAdded   = 0x4000
	nodeState    = 1
	notReady     = 5072 // ERROR_CLUSTER_NODE_NOT_READY
)

// listen opens a version 2 port on a node, and reads it until the node exits or the test ends.
func listen(t *testing.T, m *member) *listener {
	t.Helper()
	ctx, clients, hangUp := dialGoPort(t, m.address, m.rpc, 1, dcerpc.WithNDR20())
	t.Cleanup(hangUp)
	cli := clients[0]
	// go-msrpc mistakes every returned handle for an error.
	cluster, err := cli.OpenCluster(ctx, &clusapi3.OpenClusterRequest{})
	if cluster == nil || cluster.Status != 0 {
		t.Fatalf("open the cluster: %+v, %v", cluster, err)
	}
	port, err := cli.CreateNotifyV2(ctx, &clusapi3.CreateNotifyV2Request{})
	if port == nil || port.Error != 0 {
		t.Fatalf("create a port: %+v, %v", port, err)
	}
	add, err := cli.AddNotifyV2(ctx, &clusapi3.AddNotifyV2Request{
		Notify: port.Return, Object: (*clusapi3.Generic)(cluster.Return), NotifyKey: 77, Version: 2,
		Filter: &clusapi3.NotifyFilterAndTypeRPC{ObjectType: typeCluster, FilterFlags: groupAddedV2},
	})
	if err != nil || add.Return != 0 {
		t.Fatalf("add a filter: %+v, %v", add, err)
	}
	l := &listener{m, make(chan string, 1000)}
	go func() {
		defer close(l.names)
		for {
			got, err := cli.GetNotifyV2(ctx, &clusapi3.GetNotifyV2Request{Notify: port.Return})
			if err == nil && got.Return == notReady {
				continue // temporary
			}
			if err != nil || got.Return != 0 {
				return
			}
			for _, n := range got.Notifications {
				l.names <- fmt.Sprintf("%s key=%d", n.NotificationData.Name, n.NotifyKey)
			}
		}
	}()
	return l
}

// receive returns the next n events.
func (l *listener) receive(t *testing.T, n int) (names []string) {
	t.Helper()
	timeout := time.After(patience)
	for len(names) < n {
		select {
		case name, ok := <-l.names:
			if !ok {
				t.Fatalf("node %d: the port ended after %q", l.member.number, names)
			}
			names = append(names, name)
		case <-timeout:
			t.Fatalf("node %d: received only %q of %d", l.member.number, names, n)
		}
	}
	return names
}

// watch opens a port for the state changes of a node. If since is not 0, the port also reports a
// change that happened after that sequence number.
func (s *nodeSession) watch(t *testing.T, m *member, since uint32) (port *clusapi3.Notify, sequence uint32) {
	t.Helper()
	testnode.Wait(t, func() error {
		node, err := s.cli.OpenNode(s.ctx, &clusapi3.OpenNodeRequest{NodeName: fmt.Sprint("NODE", m.number)})
		if node == nil || node.Status != 0 {
			return fmt.Errorf("open node %d: %w", m.number, err)
		}
		made, err := s.cli.CreateNotify(s.ctx, &clusapi3.CreateNotifyRequest{})
		if made == nil || made.Status != 0 {
			return fmt.Errorf("create a port: %w", err)
		}
		port = made.Return
		if since != 0 {
			_, err = s.cli.ReAddNotifyNode(s.ctx, &clusapi3.ReAddNotifyNodeRequest{
				Notify: port, Node: node.Return, Filter: nodeState, StateSequence: since,
			})
			return err
		}
		add, err := s.cli.AddNotifyNode(s.ctx, &clusapi3.AddNotifyNodeRequest{Notify: port, Node: node.Return, Filter: nodeState})
		if err == nil {
			sequence = add.StateSequence
		}
		return err
	})
	return port, sequence
}

// TestNotifyNodes checks that three nodes deliver the same events in the same order, and that none
// is lost or repeated when the leader is killed. The leader's client receives the events that it
// missed from another node.
func TestNotifyNodes(t *testing.T) {
	members := startMembers(t)
	setLease(t, members, 120, "30s")
	var ears []*listener
	for _, m := range members {
		ears = append(ears, listen(t, m))
	}
	setLease(t, members, 4, "1s") // shortens the wait for the killed node
	create := func(m *member, name string) {
		testnode.Wait(t, func() error {
			s := m.connect(t)
			out, err := s.cli.CreateGroup(s.ctx, &clusapi3.CreateGroupRequest{GroupName: name})
			if out != nil && (out.Status == 0 || out.Status == 5010) { // 5010: an earlier attempt succeeded without an answer
				return nil
			}
			return err
		})
	}
	var want []string
	for i := range 9 {
		name := fmt.Sprintf("group-%d", i)
		create(members[i%3], name)
		want = append(want, name+" key=77")
	}
	for _, l := range ears {
		if got := l.receive(t, len(want)); !slices.Equal(got, want) {
			t.Errorf("node %d heard %q", l.member.number, got)
		}
	}
	killed, others := leader(t, members)
	_, sequence := killed.connect(t).watch(t, killed, 0)
	killed.kill(t)
	want = nil
	for i := range 6 {
		name := fmt.Sprintf("later-%d", i)
		create(others[i%2], name)
		want = append(want, name+" key=77")
	}
	for _, l := range ears {
		if l.member == killed {
			continue
		}
		if got := l.receive(t, len(want)); !slices.Equal(got, want) {
			t.Errorf("node %d heard %q", l.member.number, got)
		}
	}
	s := others[0].connect(t)
	s.waitState(t, killed, nodeDown)
	port, _ := s.watch(t, killed, sequence)
	var missed *clusapi3.GetNotifyResponse
	var err error
	testnode.Wait(t, func() error { // the port keeps the event while the node has no lease
		missed, err = s.cli.GetNotify(s.ctx, &clusapi3.GetNotifyRequest{Notify: port})
		if missed != nil && missed.Return == notReady {
			return fmt.Errorf("status %d", notReady)
		}
		return nil
	})
	if err != nil || missed.Filter != nodeState || missed.Name != fmt.Sprint("NODE", killed.number) {
		t.Errorf("after node %d was killed: %+v, %v", killed.number, missed, err)
	}
}

// TestVersion2 calls a node that has version 2 enabled, with go-msrpc's version 2 client.
func TestVersion2(t *testing.T) {
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), 33, "--version2")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.stop(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cli := dialVersion2(ctx, t, c)
	testVersion2(ctx, t, cli)
}

// dialVersion2 waits for the node and binds version 2 with integrity.
func dialVersion2(ctx context.Context, t *testing.T, c *cluster) (cli clusapi2.Clusapi2Client) {
	t.Helper()
	testnode.Wait(t, func() error {
		conn, err := dcerpc.Dial(ctx, c.address, dcerpc.WithEndpoint("ncacn_ip_tcp:["+c.rpc+"]"))
		if err != nil {
			return err
		}
		secure := gssapi.NewSecurityContext(ctx,
			gssapi.WithCredential(credential.NewFromPassword(user, password)),
			gssapi.WithMechanismFactory(ssp.NTLM))
		if cli, err = clusapi2.NewClusapi2Client(secure, conn, dcerpc.WithSign(), dcerpc.WithNDR20()); err == nil {
			_, err = cli.GetClusterName(ctx, &clusapi2.GetClusterNameRequest{})
		}
		if err != nil {
			conn.Close(ctx)
			return err
		}
		t.Cleanup(func() { conn.Close(context.Background()) })
		return nil
	})
	return cli
}

func testVersion2(ctx context.Context, t *testing.T, cli clusapi2.Clusapi2Client) {
	t.Helper()
	v, err := cli.GetClusterVersion(ctx, &clusapi2.GetClusterVersionRequest{})
	if err != nil || v.VendorID != "Microsoft(R) Cluster service" {
		t.Errorf("version %+v: %v", v, err)
	}
	cluster, err := cli.OpenCluster(ctx, &clusapi2.OpenClusterRequest{})
	if cluster == nil || cluster.Status != 0 {
		t.Fatalf("open the cluster: %+v, %v", cluster, err)
	}
	port, err := cli.CreateNotify(ctx, &clusapi2.CreateNotifyRequest{})
	if port == nil || port.Status != 0 {
		t.Fatalf("create a port: %+v, %v", port, err)
	}
	if _, err = cli.AddNotifyCluster(ctx, &clusapi2.AddNotifyClusterRequest{
		Notify: port.Return, Cluster: cluster.Return, Filter: groupAdded, NotifyKey: 9,
	}); err != nil {
		t.Fatal(err)
	}
	g, err := cli.CreateGroup(ctx, &clusapi2.CreateGroupRequest{GroupName: "of version 2"})
	if g == nil || g.Status != 0 {
		t.Fatalf("create a group: %+v, %v", g, err)
	}
	event, err := cli.GetNotify(ctx, &clusapi2.GetNotifyRequest{Notify: port.Return, Timeout: 30000})
	if err != nil || event.Name != "of version 2" || event.NotifyKey != 9 || event.Filter != groupAdded {
		t.Errorf("event %+v: %v", event, err)
	}
	list := []byte{'1', 0, 0, 0, 0, 0}
	if _, err = cli.SetGroupNodeList(ctx, &clusapi2.SetGroupNodeListRequest{Group: g.Return, NodeList: list, ListLength: uint32(len(list))}); err != nil {
		t.Error(err)
	}
	if _, err = cli.DeleteGroup(ctx, &clusapi2.DeleteGroupRequest{Group: g.Return}); err != nil {
		t.Error(err)
	}
	timeout, err := cli.GetNotify(ctx, &clusapi2.GetNotifyRequest{Notify: port.Return, Timeout: 1})
	if timeout == nil || timeout.Return != 258 {
		t.Errorf("empty port: %+v, %v; want a timeout", timeout, err)
	}
	// The connection is signed but not sealed, so it must not accept a password. This comes last,
	// because the client disconnects after a fault.
	if _, err = cli.SetServiceAccountPassword(ctx, &clusapi2.SetServiceAccountPasswordRequest{NewPassword: "secret"}); err == nil {
		t.Error("a password was accepted without encryption")
	}
}
