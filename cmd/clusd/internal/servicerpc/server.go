// Package servicerpc serves the interface of package service. The cluster's access list decides on
// each request.
//
// Root on a node has no account at the other nodes, and stopped nodes have no connections to each
// other. So a node passes root's requests on, and signs them with the key of its certificate.
package servicerpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/rs/zerolog"

	"clusd/clusdb/peer"
	"clusd/clusdb/sd"
	"clusd/internal/api/service"
	"clusd/internal/cluster/audit"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// maxStub bounds a request. A signed one has about 1.5 KiB.
const maxStub = 8 << 10

// Node is the node whose service is controlled. It may be stopped.
type Node interface {
	Status() service.Status
	Access(ctx context.Context, id *auth.Identity) admin.Level
	Credentials() (*peer.Credentials, error)
	// Do carries out any action but Describe, and reports whether it has changed anything.
	Do(ctx context.Context, r *service.Request) (changed bool, err error)
}

type server struct {
	node  Node
	port  uint16
	life  time.Duration // of a challenge
	audit zerolog.Logger

	strangers zerolog.Logger // the audit log at a limited rate, because anyone can cause these lines
}

// New returns the interface. port is that of the endpoint mapper, which is the same on all nodes.
func New(node Node, port uint16, auditLog zerolog.Logger) *msrpc.Interface {
	return &msrpc.Interface{
		Name: "service", ID: *uuid.MustParse(service.InterfaceID), Major: 1, NumOps: service.NumOps,
		MinLevel: auth.LevelPrivacy, Public: []uint16{service.OpChallenge, service.OpSigned},
		Handler: &server{node, port, challengeLife, auditLog, auditLog.Sample(&zerolog.BurstSampler{Burst: 10, Period: time.Minute})},
	}
}

// Root returns the identity of root on a node: the token of SYSTEM on Windows. The cluster's
// descriptor decides what that may do.
func Root(caller string) *auth.Identity {
	return &auth.Identity{
		User: caller, SID: sd.System.String(), Groups: []string{auth.SIDAdministrators, auth.SIDEveryone, auth.SIDAuthenticatedUsers},
	}
}

func (*server) Blocks(opnum uint16) bool { return opnum != service.OpChallenge }

func (s *server) Serve(c *msrpc.Call) error {
	if len(c.Stub) > maxStub {
		return msrpc.FaultBadStub
	}
	serve := s.serveRequest
	switch c.Opnum {
	case service.OpChallenge:
		serve = s.newChallenge
	case service.OpSigned:
		serve = s.serveSigned
	}
	out, err := serve(c)
	if err != nil {
		return err
	}
	stub, err := json.Marshal(out)
	c.Reply = append(c.Reply, stub...)
	return err
}

func (s *server) serveRequest(c *msrpc.Call) (any, error) {
	var r service.Request
	if json.Unmarshal(c.Stub, &r) != nil {
		return nil, msrpc.FaultBadStub
	}
	return replyOf(s.answer(c, c.Identity, &r)), nil
}

func replyOf(status service.Status, err error) *service.Reply {
	if err == nil {
		return &service.Reply{Status: status}
	}
	failure := &service.Failure{Message: err.Error()}
	errors.As(err, &failure)
	return &service.Reply{Failure: failure}
}

// answer checks access, and carries a request out or passes it on.
func (s *server) answer(c *msrpc.Call, id *auth.Identity, r *service.Request) (service.Status, error) {
	ctx, cancel := context.WithTimeout(c.Context(), r.Action.Timeout())
	defer cancel()
	own := s.node.Status()
	record := audit.Record{Who: audit.Caller(id, c.Remote, "ServiceRequest"), What: fmt.Sprintf("%.20s of %s", r.Action, own.Node)}
	defer audit.Write(&s.audit, &record)

	if level := s.node.Access(ctx, id); level == admin.LevelNone || level < admin.LevelAll && r.Action != service.Describe {
		record.Outcome = audit.Denied
		return own, &service.Failure{Message: "access is denied: see clusctl cluster access", Denied: true}
	}
	otherNode := r.Node != "" && !strings.EqualFold(r.Node, own.Node)
	switch {
	case r.ClusterID != "" && !strings.EqualFold(r.ClusterID, own.ClusterID):
		return own, unreachable("a node of another cluster answers")
	case otherNode && c.Remote.Network() == "unix":
		return s.relay(ctx, own.Members, id.User, r)
	case otherNode:
		return own, unreachable("%s answers instead", own.Node)
	case r.Action == service.Describe:
		return own, nil
	}
	changed, err := s.node.Do(ctx, r)
	if err != nil {
		record.Outcome, record.Err = audit.Refused, err
	} else if changed {
		record.Outcome, record.Names = audit.Changed, append([]string{record.What}, r.Switches()...)
	}
	return s.node.Status(), err
}

func unreachable(format string, args ...any) error {
	return &service.Failure{Message: fmt.Sprintf(format, args...), Unreachable: true}
}
