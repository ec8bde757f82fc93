package clusdb

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
)

// A restored replica asks another node for a join token, under its old certificate. It then joins
// as with --replace, which gives it a new key and a new raft ID.

// ErrNeedsToken means that the cluster does not accept the certificate of a restored replica.
var ErrNeedsToken = errors.New("the cluster no longer accepts the identity of this database")

const (
	tokenQuestion        = "replacement token" // the request of the call
	replacementTokenLife = 10 * time.Minute
	replacementTimeout   = 20 * time.Second // for one call or join request
	replacementPause     = time.Second      // between rounds over the other nodes
)

// ReplaceRestored replaces the replica that Open has refused by an empty one with a new raft ID,
// and returns the new name of the old directory. o describes this machine; its Host, Token, Node,
// Replace and Witness are ignored. It waits until a node serves and this one is Down, and passes
// the obstacles of each round to waiting. Errors: ErrInUse, ErrNeedsToken, and that of ctx.
func ReplaceRestored(ctx context.Context, dir string, e *RestoredError, o JoinOptions, waiting func(error)) (aside string, err error) {
	lock, pid, err := lockDir(dir)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, unlockDir(lock, pid)) }()
	r := replacement{dir: dir, options: o}
	if r.id, err = raftlog.ReadID(filepath.Join(dir, logDir)); err != nil {
		return "", err
	}
	if r.cred, err = loadCredentials(dir); err != nil {
		return "", err
	}
	if r.key, err = peer.NewKey(); err != nil {
		return "", err
	}
	r.options.Token, r.options.Node, r.options.Replace, r.options.Witness = "", r.cred.Name, true, r.id.Node == quorum.WitnessNode
	for {
		reply, obstacle := r.round(ctx, e.Peers)
		switch {
		case obstacle == nil:
			return reply.replace(dir)
		case errors.Is(obstacle, ErrNeedsToken):
			return "", obstacle
		case ctx.Err() == nil:
			waiting(obstacle)
		}
		select {
		case <-ctx.Done():
			return "", ctx.Err()
		case <-time.After(replacementPause):
		}
	}
}

// replacement is the state of ReplaceRestored.
type replacement struct {
	dir     string
	id      *pb.LogID
	cred    *peer.Credentials
	options JoinOptions
	// key makes a repeated join request get the same raft ID. It is not stored before that ID is:
	// an image with the key could otherwise obtain the ID again, after the ID has voted.
	key *ecdsa.PrivateKey
}

// round tries each address once.
func (r *replacement) round(ctx context.Context, addresses []string) (*joinResult, error) {
	if len(addresses) == 0 {
		return nil, fmt.Errorf("%w: it has no address of another node", ErrNeedsToken)
	}
	var obstacles []error
	rejected, undecided := false, false
	for _, addr := range addresses {
		reply, err := r.try(ctx, addr)
		switch {
		case err == nil:
			return reply, nil
		case rejectsIdentity(err):
			rejected = true
		case errors.Is(err, peer.ErrBusy): // the node that has rejected it may be the outdated one
			undecided = true
		}
		obstacles = append(obstacles, err)
	}
	if rejected && !undecided {
		return nil, fmt.Errorf("%w: %w", ErrNeedsToken, errors.Join(obstacles...))
	}
	return nil, errors.Join(obstacles...)
}

// try asks one node for a token, unless an earlier attempt has left one, and joins with it.
func (r *replacement) try(ctx context.Context, addr string) (*joinResult, error) {
	ctx, cancel := context.WithTimeout(ctx, replacementTimeout)
	defer cancel()
	if r.options.Token == "" {
		token, err := callMember(ctx, r.cred, r.id, addr, tokenQuestion)
		if err != nil {
			return nil, err
		}
		r.options.Token = string(token)
	}
	r.options.Host = addr
	reply, err := requestJoin(ctx, r.options, func() (*ecdsa.PrivateKey, error) { return r.key, nil })
	if errors.Is(err, peer.ErrTokenExpired) || errors.Is(err, peer.ErrTokenUnknown) || errors.Is(err, peer.ErrTokenUsed) {
		r.options.Token = ""
	}
	return reply, err
}

// handleCall answers a request that came with a node's certificate but not from its transport.
func (db *DB) handleCall(ctx context.Context, from peer.Identity, req []byte) ([]byte, error) {
	f := &pb.Frame{}
	if err := proto.Unmarshal(req, f); err != nil {
		return nil, err
	}
	question := string(f.GetQuestion().GetData())
	if address, ok := strings.CutPrefix(question, copyNotice); ok {
		return nil, db.receiveCopyNotice(from, address)
	}
	if question == quorumQuestion {
		return nil, db.refuseUnlessServing(ctx)
	}
	if question != tokenQuestion {
		return db.handleReport(ctx, from, req)
	}
	token, err := db.replacementToken(ctx, from)
	return []byte(token), err
}

// replacementToken creates a join token for a member whose node is Down.
func (db *DB) replacementToken(ctx context.Context, from peer.Identity) (string, error) {
	if err := db.refuseUnlessServing(ctx); err != nil {
		return "", err
	}
	switch p := db.members.Load().Find(uint64(from.Copy)); {
	case p == nil || p.Leaving:
		return "", refused(peer.ErrRevoked, "%s has been evicted or replaced", from)
	case db.pos.Load().State.Nodes[lease.NodeID(p.Node)].Up:
		return "", refused(peer.ErrBusy, "%s is still Up: its lease has not ended yet, or its original machine is running", from.Name)
	}
	token, err := db.CreateToken(ctx, registry.Who{User: from.Name, Call: "replace restored node"}, replacementTokenLife, "")
	if err != nil {
		return "", refused(peer.ErrBusy, "create a join token: %v", err)
	}
	return token, nil
}
