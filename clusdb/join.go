package clusdb

import (
	"context"
	"crypto/ecdsa"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/walltime"
	"clusd/internal/host/atomicfile"
)

// maxSkew limits the clock difference of a joining node. Leases do not depend on the wall clock,
// but certificates, the history and Kerberos do.
const maxSkew = walltime.Tolerance

// JoinOptions describe a node that joins a cluster.
type JoinOptions struct {
	Host         string // host:port of a cluster node; default the address in the token
	Token        string
	Node         string             // name of this node
	Version      schema.Version     // reported version; zero: the cluster's
	Interfaces   []schema.Interface // nil: those found on the machine
	AdapterLabel string             // default "Ethernet"
	Addresses    []string           // where the other nodes reach this one; default the addresses of Interfaces with port 3344
	Program      string             // version of clusd, for messages
	Replace      bool               // replace the lost replica of the Down node of this name, or of the witness
	Witness      bool               // this machine only votes
	SetAside     bool               // rename a database in the directory once the cluster has admitted the node

	// Accept is optional. It gets the cluster's key before Join writes the replica, and may refuse.
	Accept func(key []byte) error

	Dial func(ctx context.Context, addr string) (net.Conn, error) // default TCP
}

// Joined is the result of Join.
type Joined struct {
	Cluster string
	Node    uint32
	Version schema.Version // the version that the cluster reports

	Unlinked bool   `json:"-"` // SecretsFile was a symbolic link and has been replaced
	Aside    string `json:"-"` // new name of the old database, if there was one
}

// joinAnswer is the payload of a join reply, which is opaque to package peer.
type joinAnswer struct {
	Joined
	Secrets []byte // the key of the cluster's secrets
}

// joinPayload is the payload of a join request, which is opaque to package peer.
type joinPayload struct {
	Interfaces   []schema.Interface
	AdapterLabel string
	Replace      bool
	Witness      bool `json:",omitempty"`
}

// joinKeyFile holds the private key of an interrupted or refused Join. The cluster recognizes a
// repeated request by it.
const joinKeyFile = "join.key"

// Join makes this machine a node of a cluster. It uses the token to obtain an identity, and creates
// an empty replica in dir, which the leader fills once the node runs. Without o.SetAside, dir must
// not hold a database, and an interrupted Join can be repeated with the same token. A refusal by
// the cluster is a *peer.Refused.
func Join(ctx context.Context, dir string, o JoinOptions) (Joined, error) {
	if o.SetAside && !Vacant(dir) {
		return joinInPlaceOf(ctx, dir, o)
	}
	if _, err := os.Stat(filepath.Join(dir, logDir)); err == nil {
		return Joined{}, refused(peer.ErrMember, "join cluster: this node is a member of a cluster already, its database is in %s", dir)
	}
	keyFile := filepath.Join(dir, joinKeyFile)
	r, err := requestJoin(ctx, o, func() (*ecdsa.PrivateKey, error) {
		if err := atomicfile.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
		return peer.KeyFile(keyFile)
	})
	if err != nil {
		return Joined{}, err
	}
	if err = r.save(dir, dir); err != nil {
		return Joined{}, fmt.Errorf("join cluster: %w", err)
	}
	if err := os.Remove(keyFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Joined{}, err
	}
	return r.answer.Joined, nil
}

// joinInPlaceOf is Join for a directory that holds a database.
func joinInPlaceOf(ctx context.Context, dir string, o JoinOptions) (joined Joined, err error) {
	lock, pid, err := lockDir(dir)
	if err != nil {
		return joined, err
	}
	defer func() { err = errors.Join(err, unlockDir(lock, pid)) }()
	r, err := requestJoin(ctx, o, peer.NewKey)
	if err != nil {
		return joined, err
	}
	aside, err := r.replace(dir)
	r.answer.Aside = aside
	return r.answer.Joined, err
}

// joinResult is a new identity that the cluster has given to this machine.
type joinResult struct {
	reply  *peer.Joined
	answer joinAnswer
}

// requestJoin asks the cluster for an identity. It calls newKey once the options have been checked.
func requestJoin(ctx context.Context, o JoinOptions, newKey func() (*ecdsa.PrivateKey, error)) (*joinResult, error) {
	f := FormOptions{Node: o.Node, Version: o.Version, Interfaces: o.Interfaces, AdapterLabel: o.AdapterLabel, Addresses: o.Addresses}
	if err := f.complete(); err != nil {
		return nil, fmt.Errorf("join cluster: %w", err)
	}
	token, err := peer.ParseToken(o.Token)
	if err != nil {
		return nil, fmt.Errorf("join cluster: %w", err)
	}
	key, err := newKey()
	if err != nil {
		return nil, err
	}
	// A container or VM host can have very many adapters. The node reports the full list once it
	// runs.
	f.Interfaces = slices.DeleteFunc(slices.Clone(f.Interfaces), func(i schema.Interface) bool { return !i.Usable() })
	f.Interfaces, f.Addresses = f.Interfaces[:min(len(f.Interfaces), peer.MaxJoinAddrs)], f.Addresses[:min(len(f.Addresses), peer.MaxJoinAddrs)]
	payload, err := json.Marshal(joinPayload{f.Interfaces, f.AdapterLabel, o.Replace, o.Witness})
	if err != nil {
		return nil, err
	}
	req := &peer.JoinRequest{Name: o.Node, Addresses: f.Addresses, Version: o.Program, Command: registry.CommandVersion, Payload: payload}
	if o.Version != (schema.Version{}) {
		req.Persona = persona(o.Version)
	}
	r := &joinResult{}
	if r.reply, err = peer.Join(ctx, o.Dial, o.Host, token, key, req); err != nil {
		return nil, err
	}
	if err = json.Unmarshal(r.reply.Payload, &r.answer); err != nil {
		return nil, fmt.Errorf("join cluster: %w", err)
	}
	r.answer.Node = r.reply.Credentials.Node
	if o.Accept != nil {
		err = o.Accept(r.answer.Secrets)
	}
	return r, err
}

// replace puts the new replica in the place of the one in dir, and returns the old one's new name.
func (r *joinResult) replace(dir string) (aside string, err error) {
	return replace(dir, "replaced", func(fresh string) error { return r.save(dir, fresh) })
}

// save stores the cluster's key for the database directory home, and creates the replica in dir.
func (r *joinResult) save(home, dir string) (err error) {
	if r.answer.Unlinked, err = placeSecretsKey(home, r.answer.Secrets); err != nil {
		return err
	}
	return createJoinedReplica(home, dir, r.reply)
}

// createJoinedReplica creates the files of the new replica. The log is written last.
func createJoinedReplica(home, dir string, r *peer.Joined) error {
	addresses := map[uint64][]string{}
	var voters []uint64
	for _, m := range r.Members {
		if m.Copy != r.Credentials.Copy {
			addresses[uint64(m.Copy)] = m.Addresses
			voters = append(voters, uint64(m.Copy))
		}
	}
	b, err := json.Marshal(addresses)
	if err != nil {
		return err
	}
	if err = peer.WriteSecret(filepath.Join(dir, peersFile), b); err != nil { // written durably, like the other files
		return err
	}
	c, err := registry.SecretsCipher(home)
	if err != nil {
		return err
	}
	if err := sealCredentials(dir, c, r.Credentials); err != nil {
		return err
	}
	id := &pb.LogID{Cluster: r.Credentials.Cluster, Copy: uint64(r.Credentials.Copy), Node: r.Credentials.Node, Epoch: r.Epoch}
	return createEmptyReplica(dir, id, voters)
}

// emptyIndex is the index of an empty replica. No log contains that entry, so the leader sends a
// snapshot.
const emptyIndex = 1

// createEmptyReplica creates an empty replica in dir, which belongs to no history of the database.
// voters are the raft IDs of the existing members.
func createEmptyReplica(dir string, id *pb.LogID, voters []uint64) error {
	conf := &raftpb.ConfState{Voters: voters}
	b, err := proto.Marshal(conf)
	if err != nil {
		return err
	}
	mem, err := store.OpenMemory(&pb.Mark{Index: emptyIndex, Term: 1, ConfState: b})
	if err != nil {
		return err
	}
	err = store.SaveSnapshot(context.Background(), dir, mem.Current.Load())
	if err = errors.Join(err, mem.Shutdown()); err != nil {
		return err
	}
	hs := &raftpb.HardState{Term: new(uint64(1)), Commit: new(uint64(emptyIndex))}
	meta := &raftpb.SnapshotMetadata{Index: new(uint64(emptyIndex)), Term: new(uint64(1)), ConfState: conf}
	return raftlog.Create(filepath.Join(dir, logDir), id, hs, meta)
}

func persona(v schema.Version) string { return fmt.Sprintf("%d.%d.%d", v.Major, v.Minor, v.Build) }

// CreateToken creates a token with which one node can join once, until life has passed. addr
// (host:port) is stored in it as the default address to join at.
func (db *DB) CreateToken(ctx context.Context, who registry.Who, life time.Duration, addr string) (string, error) {
	cred, err := loadCredentials(db.o.Dir)
	if err != nil {
		return "", err
	}
	var text string
	err = db.patientUpdate(ctx, who, func(tx *registry.Tx) error {
		name, e := schema.ClusterName(tx)
		if e != nil {
			return e
		}
		now, e := db.AgreedNow()
		if e != nil {
			return e
		}
		t, e := cred.NewToken(life, name, addr, now)
		if e != nil {
			return e
		}
		text = t.Text()
		return errors.Join(removeExpiredTokens(tx, now), tx.SetHidden(tokenName(t), t.Record().Binary()))
	})
	return text, err
}

// expiredTokenRetention is how long an expired token is kept, so that its user gets the error
// "expired".
const expiredTokenRetention = 24 * time.Hour

// removeExpiredTokens removes the tokens whose retention has ended. It runs when a token is
// created, which is the only time that their number grows.
func removeExpiredTokens(tx *registry.Tx, now time.Time) error {
	return tx.EachHidden(registry.HiddenToken, func(name string, data []byte) error {
		if r, err := peer.ParseTokenRecord(data); err == nil && now.Before(r.Expires.Add(expiredTokenRetention)) {
			return nil
		}
		return tx.SetHidden(name, nil)
	})
}

func tokenName(t peer.Token) string { return registry.HiddenToken + hex.EncodeToString(t.ID[:]) }

// answerJoin handles a join request. Any serving node can admit a node.
func (db *DB) answerJoin(ctx context.Context, r *peer.JoinRequest) (*peer.JoinReply, error) {
	var p joinPayload
	if err := json.Unmarshal(r.Payload, &p); err != nil {
		return nil, refused(peer.ErrBadRequest, "invalid join request")
	}
	if level := db.members.Load().Version; r.Command < level {
		return nil, refused(peer.ErrIncompatible, "clusd %s is too old for this cluster: it knows commands up to version %d, the cluster uses %d",
			r.Version, r.Command, level)
	}
	if r.Skew > maxSkew || r.Skew < -maxSkew {
		return nil, &peer.Refused{
			Reason: peer.ErrClockSkew, Skew: r.Skew,
			Text: fmt.Sprintf("clocks differ too much: that of %s is ahead by %s, and the limit is %s either way", r.Name, r.Skew.Round(time.Second), maxSkew),
		}
	}
	if checkName(r.Name) != nil {
		return nil, refused(peer.ErrBadRequest, "%q is not a name for a node", r.Name)
	}
	reply := &peer.JoinReply{Epoch: db.Epoch()}
	var ca []byte
	err := db.patientUpdate(ctx, registry.Who{User: r.Name, Remote: r.Remote, Call: "join"}, func(tx *registry.Tx) (err error) {
		if ca, err = tx.Sealed(registry.HiddenAuthority); err != nil {
			return err
		}
		return admitByToken(tx, r, p, reply, db.Now())
	})
	switch {
	case errors.Is(err, ErrNotReady):
		return nil, refused(peer.ErrBusy, "the node at this address is not active now; ask another one")
	case errors.Is(err, registry.ErrRefused):
		return nil, refused(peer.ErrNameTaken, "name is taken: %s is active; stop it first to replace its copy", r.Name)
	case errors.Is(err, ErrNoSpace):
		return nil, refused(peer.ErrBusy, "the disk of this node or of the leader is full: free space there first")
	case err != nil:
		return nil, err
	}
	authority, err := peer.ParseAuthority(ca)
	if err != nil {
		return nil, err
	}
	id := peer.Identity{Cluster: db.ClusterID(), Node: reply.Node, Copy: reply.Copy, Name: r.Name}
	reply.Certificate, err = authority.Issue(r.PublicKey, id, db.Now())
	db.log.Info().Str("name", r.Name).Uint32("node", reply.Node).Uint64("copy", uint64(reply.Copy)).Str("from", r.Remote).Msg("node joins")
	return reply, err
}

// admitByToken uses up the token and admits the node, all or nothing.
func admitByToken(tx *registry.Tx, r *peer.JoinRequest, p joinPayload, reply *peer.JoinReply, now time.Time) error {
	var rec *peer.TokenRecord
	b, err := tx.Hidden(tokenName(r.Token))
	if err != nil {
		return err
	}
	if b != nil {
		t, e := peer.ParseTokenRecord(b)
		if e != nil {
			return e
		}
		rec = &t
	}
	if err = peer.CheckToken(rec, r.Token, r.KeyHash, now); err != nil {
		return err
	}
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return err
	}
	version := nodes[0].Version
	if r.Persona != "" && r.Persona != persona(version) {
		return refused(peer.ErrPersona, "persona differs: %s reports %s, the cluster %s", r.Name, r.Persona, persona(version))
	}
	n := joiningNode{
		FormOptions: FormOptions{Node: r.Name, Version: version, Interfaces: p.Interfaces, AdapterLabel: p.AdapterLabel, Addresses: r.Addresses},
		key:         r.KeyHash[:], version: r.Command, replace: p.Replace, witness: p.Witness,
	}
	if rec.UsedBy == (peer.KeyHash{}) {
		rec.UsedBy = r.KeyHash
		if err := tx.SetHidden(tokenName(r.Token), rec.Binary()); err != nil {
			return err
		}
		m, err := admit(tx, n)
		if err != nil {
			return err
		}
		reply.Node, reply.Copy = m.Node, peer.ID(m.Copy)
	}
	return fillJoinReply(tx, r, reply, nodes)
}

// fillJoinReply fills in the reply for a node that was admitted by this or an earlier request.
func fillJoinReply(tx *registry.Tx, r *peer.JoinRequest, reply *peer.JoinReply, nodes []schema.Node) error {
	all, err := tx.Members()
	if err != nil {
		return err
	}
	names := map[uint32]string{}
	for _, n := range nodes {
		names[n.ID] = n.Name
	}
	reply.Members = nil
	for _, m := range all.List {
		if m.Leaving {
			continue
		}
		if m.Witness {
			names[m.Node] = m.Name
		}
		if string(m.Key) == string(r.KeyHash[:]) {
			reply.Node, reply.Copy = m.Node, peer.ID(m.Copy)
			continue
		}
		reply.Members = append(reply.Members, peer.Member{Node: m.Node, Copy: peer.ID(m.Copy), Name: names[m.Node], Addresses: m.Addresses})
	}
	if reply.Copy == 0 {
		return &peer.Refused{Reason: peer.ErrTokenUsed}
	}
	cluster, err := schema.ClusterName(tx)
	if err != nil {
		return err
	}
	key, err := peer.ReadSecret(registry.SecretsFile(tx.Dir()))
	if err != nil {
		return err
	}
	reply.Payload, err = json.Marshal(joinAnswer{Joined{Cluster: cluster, Version: nodes[0].Version}, key})
	return err
}
