package servicerpc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/peer"
	"clusd/internal/api/service"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

const clusterID = "0f0e0d0c-0b0a-4908-8706-050403020100"

// fakeNode is NODE2 of a cluster with the replicas 1 and 2.
type fakeNode struct {
	own     *peer.Credentials
	level   admin.Level
	actions atomic.Int32
}

func (*fakeNode) Status() service.Status {
	return service.Status{State: service.Stopped, Node: "NODE2", ClusterID: clusterID, Members: []service.Member{{Replica: 1}, {Replica: 2}}}
}
func (n *fakeNode) Access(context.Context, *auth.Identity) admin.Level { return n.level }
func (n *fakeNode) Credentials() (*peer.Credentials, error)            { return n.own, nil }
func (n *fakeNode) Do(context.Context, *service.Request) (bool, error) {
	n.actions.Add(1)
	return true, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newAuthority returns a function that issues the credentials of replicas.
func newAuthority() func(peer.ID) *peer.Credentials {
	ca := must(peer.NewAuthority(clusterID, time.Now()))
	return func(id peer.ID) *peer.Credentials {
		return must(ca.Credentials(must(peer.NewKey()), peer.Identity{Cluster: clusterID, Node: uint32(id), Copy: id, Name: "N"}, time.Now()))
	}
}

func listen(t *testing.T, n *fakeNode) (address string) {
	t.Helper()
	return serve(t, New(n, 0, zerolog.Nop()))
}

const maxChallenges = 8

func serve(t *testing.T, i *msrpc.Interface) (address string) {
	t.Helper()
	s := must(msrpc.NewServer(msrpc.Config{Interfaces: []*msrpc.Interface{i}, Limits: msrpc.Limits{AnonHandles: maxChallenges}}))
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(t.Context(), l)
	t.Cleanup(func() { s.Shutdown(t.Context()) })
	return l.Addr().String()
}

func TestWhoMayAsk(t *testing.T) {
	issue := newAuthority()
	start, describe := service.Request{Action: service.Start, Node: "node2"}, service.Request{Action: service.Describe}
	for name, c := range map[string]struct {
		from    *peer.Credentials
		level   admin.Level
		request service.Request
		served  bool
	}{
		"a member":            {issue(1), admin.LevelAll, start, true},
		"an evicted node":     {issue(3), admin.LevelAll, start, false},
		"another authority":   {newAuthority()(1), admin.LevelAll, start, false},
		"a reader starts":     {issue(1), admin.LevelRead, start, false},
		"a backup user":       {issue(1), admin.LevelBackup, start, false},
		"a reader looks":      {issue(1), admin.LevelRead, describe, true},
		"no access":           {issue(1), admin.LevelNone, describe, false},
		"for another node":    {issue(1), admin.LevelAll, service.Request{Action: service.Stop, Node: "NODE3"}, false},
		"for another cluster": {issue(1), admin.LevelAll, service.Request{Action: service.Stop, ClusterID: "other"}, false},
	} {
		n := &fakeNode{own: issue(2), level: c.level}
		reply := must(send(t.Context(), listen(t, n), c.from, relayed{Caller: "root", Request: c.request}))
		acted := n.actions.Load() > 0
		if (reply.Failure == nil) != c.served || acted != (c.served && c.request != describe) || reply.Members != nil {
			t.Errorf("%s: %+v, acted: %v", name, reply, acted)
		}
	}
}

func TestRequestCountsOnceAndUnchanged(t *testing.T) {
	issue := newAuthority()
	n := &fakeNode{own: issue(2), level: admin.LevelAll}
	rpc := must(connect(t.Context(), listen(t, n)))
	r := relayed{Request: service.Request{Action: service.Start}}
	if err := exchange(rpc, service.OpChallenge, nil, &r.Challenge); err != nil {
		t.Fatal(err)
	}
	signed := must(issue(1).Sign(must(json.Marshal(r))))
	changed := *signed
	changed.Message = bytes.Replace(signed.Message, []byte("start"), []byte("stop"), 1)
	for i, message := range []*peer.Signed{&changed, signed, signed} {
		var reply service.Reply
		if err := exchange(rpc, service.OpSigned, message, &reply); err != nil || (reply.Failure == nil) != (i == 1) {
			t.Errorf("message %d: %+v, %v", i, reply, err)
		}
	}
	if err := exchange(rpc, service.OpRequest, r.Request, new(service.Reply)); !errors.Is(err, msrpc.FaultAccessDenied) {
		t.Errorf("a request without a logon or a signature: %v", err)
	}
	if got := n.actions.Load(); got != 1 {
		t.Errorf("%d actions", got)
	}
}

func TestLimits(t *testing.T) {
	issue := newAuthority()
	i := New(&fakeNode{own: issue(2), level: admin.LevelAll}, 0, zerolog.Nop())
	i.Handler.(*server).life = -time.Second
	address := serve(t, i)
	if reply := must(send(t.Context(), address, issue(1), relayed{Request: service.Request{Action: service.Start}})); reply.Failure == nil {
		t.Error("an expired challenge was accepted")
	}
	rpc := must(connect(t.Context(), address))
	_, err := rpc.Call(0, service.OpSigned, make([]byte, maxStub+1))
	if !errors.Is(err, msrpc.FaultBadStub) {
		t.Errorf("a large request: %v", err)
	}
	for range maxChallenges + 1 {
		_, err = rpc.Call(0, service.OpChallenge, nil)
	}
	if !errors.Is(err, msrpc.FaultNoMemory) {
		t.Errorf("too many challenges: %v", err)
	}
}

func FuzzVerify(f *testing.F) {
	issue := newAuthority()
	s := &server{node: &fakeNode{own: issue(2)}}
	want := relayed{Caller: "root", Request: service.Request{Action: service.Start}}
	f.Add(must(json.Marshal(must(issue(1).Sign(must(json.Marshal(want)))))))
	f.Fuzz(func(t *testing.T, stub []byte) {
		if _, got, err := s.verify(stub); err == nil && got != want {
			t.Errorf("accepted %+v", got)
		}
	})
}
