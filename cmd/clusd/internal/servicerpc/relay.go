package servicerpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/clusdb/peer"
	"clusd/internal/api/service"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
)

// challengeLife keeps a request that was held up from taking effect later.
const challengeLife = 15 * time.Second

// relayed is what a node signs. Challenge is a random handle of the receiver, which is valid once.
type relayed struct {
	Challenge ndr.Handle      `json:"challenge"`
	Caller    string          `json:"caller"`
	Request   service.Request `json:"request"`
}

func (s *server) newChallenge(c *msrpc.Call) (any, error) {
	return c.Assoc.NewHandle(c.Interface, time.Now().Add(s.life), nil)
}

// serveSigned answers a request from another node. The reply is neither signed nor encrypted, so it
// has only the state.
func (s *server) serveSigned(c *msrpc.Call) (any, error) {
	from, r, err := s.verify(c.Stub)
	if err == nil {
		if expiry, ok := c.Assoc.CloseHandle(r.Challenge, c.Interface); !ok || time.Now().After(expiry.(time.Time)) {
			err = errors.New("the challenge is unknown, used or too old")
		}
	}
	if err != nil {
		s.strangers.Warn().Str("error", fmt.Sprintf("%.300s", err)).Stringer("remote", c.Remote).Msg("authentication refused")
		const text = "it does not accept the certificate of this node, and its log says why: run the command there, or use an account"
		return &service.Reply{Failure: &service.Failure{Message: text, Denied: true}}, nil
	}
	status, err := s.answer(c, Root(r.Caller+" on "+from.Name), &r.Request)
	return replyOf(service.Status{State: status.State}, err), nil
}

// verify returns a request that a member has signed.
func (s *server) verify(stub []byte) (from peer.Identity, r relayed, err error) {
	var signed peer.Signed
	if err = json.Unmarshal(stub, &signed); err != nil {
		return from, r, err
	}
	own, err := s.node.Credentials()
	if err != nil {
		return from, r, err
	}
	if from, err = own.Signer(&signed, time.Now()); err != nil {
		return from, r, err
	}
	if !slices.ContainsFunc(s.node.Status().Members, func(m service.Member) bool { return m.Replica == uint64(from.Copy) }) {
		return from, r, fmt.Errorf("%s is no node of the cluster", from)
	}
	err = json.Unmarshal(signed.Message, &r)
	return from, r, err
}

// relay passes a request to the member that it names.
func (s *server) relay(ctx context.Context, members []service.Member, caller string, r *service.Request) (service.Status, error) {
	i := slices.IndexFunc(members, func(m service.Member) bool { return strings.EqualFold(m.Name, r.Node) })
	if i < 0 {
		return service.Status{}, unreachable("the cluster has no node %.100q", r.Node)
	}
	own, err := s.node.Credentials()
	if err != nil {
		return service.Status{}, err
	}
	var reasons []string
	for _, address := range members[i].Addresses {
		reply, failed := send(ctx, net.JoinHostPort(address, strconv.Itoa(int(s.port))), own, relayed{Caller: caller, Request: *r})
		switch {
		case failed != nil:
			reasons = append(reasons, failed.Error())
		case reply.Failure == nil:
			return service.Status{State: reply.State}, nil
		case reply.Failure.Unreachable:
			reasons = append(reasons, reply.Failure.Message)
		default:
			return service.Status{}, reply.Failure
		}
	}
	return service.Status{}, unreachable("%s", strings.Join(reasons, "; "))
}

func send(ctx context.Context, address string, own *peer.Credentials, r relayed) (reply service.Reply, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rpc, err := connect(ctx, address)
	if err != nil {
		return reply, err
	}
	if err = exchange(rpc, service.OpChallenge, nil, &r.Challenge); err != nil {
		return reply, err
	}
	message, err := json.Marshal(r)
	if err != nil {
		return reply, err
	}
	signed, err := own.Sign(message)
	if err == nil {
		err = exchange(rpc, service.OpSigned, signed, &reply)
	}
	return reply, err
}

// connect binds without a logon. The connection closes when ctx ends.
func connect(ctx context.Context, address string) (*msrpc.Client, error) {
	conn, err := (&net.Dialer{Timeout: service.DialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	rpc, syntax := msrpc.NewClient(conn), msrpc.SyntaxID{ID: *uuid.MustParse(service.InterfaceID), Major: 1}
	results, err := rpc.Bind(&msrpc.Bind{Contexts: []msrpc.Context{{Abstract: syntax, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}}})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = errors.New("it runs an earlier release of clusd, which needs an account: run clusctl login")
	}
	return rpc, err
}

func exchange(rpc *msrpc.Client, opnum uint16, in, out any) error {
	stub, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if stub, err = rpc.Call(0, opnum, stub); err != nil {
		return err
	}
	return json.Unmarshal(stub, out)
}
