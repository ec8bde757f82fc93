package clusdb

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/binary"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/sd"
)

// FormOptions describe a new cluster of one node.
type FormOptions struct {
	Cluster      string      // name of the cluster
	Node         string      // name of this node
	Version      Version     // that is reported; default the persona 2022
	Interfaces   []Interface // nil: those found on the machine
	AdapterLabel string      // default "Ethernet": interfaces are named "NODE1 - Ethernet", "NODE1 - Ethernet 2"
	Addresses    []string    // host:port where the other nodes reach this one; default the addresses of Interfaces with port 3344
	Time         time.Time   // default now
	Heartbeat    Heartbeat   // default DefaultHeartbeat()

	// AccessPoint is the address by which clients find the cluster wherever its name is, in a network of Interfaces. The zero
	// value is none.
	AccessPoint netip.Prefix
}

// firstNode is the node id and the raft id of the node that forms a cluster.
const firstNode = 1

// Form makes the database of a new cluster in dir, which must be empty or
// absent, but for what a Join without success leaves: the layout of a Windows cluster with one node, its networks, the default
// resource types, "Cluster Group" with "Cluster Name", and "Available Storage".
func Form(dir string, o FormOptions) error {
	if !Vacant(dir) {
		return fmt.Errorf("form cluster: %s is not empty", dir)
	}
	err := checkName(o.Cluster)
	if err == nil {
		err = o.complete()
	}
	if err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err = os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	mem, err := openMemory(&pb.Mark{})
	if err != nil {
		return err
	}
	defer mem.shutdown() //nolint:errcheck // in memory
	s := seeder{FormOptions: o, home: dir, cluster: newGUID(), id: firstNode, conf: &raftpb.ConfState{Voters: []uint64{firstNode}}}
	if err = newSecretsKey(dir); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if s.authority, err = peer.NewAuthority(s.cluster, o.Time); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	rev, err := s.fill(mem.current.Load())
	if err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := s.certify(dir); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := saveSnapshot(context.Background(), dir, rev); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, joinKeyFile)); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	// The log comes last: with it the database is complete.
	mark := rev.mark
	id := &pb.LogID{Cluster: s.cluster, Copy: firstNode, Node: firstNode}
	hs := &raftpb.HardState{Term: new(mark.Term), Commit: new(mark.Index)}
	meta := &raftpb.SnapshotMetadata{Index: new(mark.Index), Term: new(mark.Term), ConfState: s.conf}
	return createLog(filepath.Join(dir, logDir), id, hs, meta)
}

// Vacant says whether a cluster can be formed in dir: nothing is there, or the key of a Join without success.
func Vacant(dir string) bool {
	files, _ := os.ReadDir(dir)
	return len(files) == 0 || len(files) == 1 && files[0].Name() == joinKeyFile
}

// checkName refuses what cannot be the name of a cluster or of a node.
func checkName(name string) error {
	if units, ok := nameUnits(name); !ok || units == 0 || units > 63 {
		return fmt.Errorf("%w: %q", ErrInvalidName, name)
	}
	return nil
}

// complete fills in what the options leave out about the node.
func (o *FormOptions) complete() error {
	if err := checkName(o.Node); err != nil {
		return err
	}
	if o.AdapterLabel == "" {
		o.AdapterLabel = "Ethernet"
	}
	if o.Time.IsZero() {
		o.Time = time.Now()
	}
	if o.Version == (Version{}) {
		o.Version = Personas()[DefaultPersona]
	}
	var err error
	if o.Interfaces == nil {
		o.Interfaces, err = MachineInterfaces()
	}
	if o.Addresses == nil {
		o.Addresses = peerAddresses(o.Interfaces)
	}
	return err
}

// PeerPort is where nodes talk to each other.
const PeerPort = 3344

// peerAddresses gives where other nodes reach one with these interfaces.
func peerAddresses(list []Interface) []string {
	var addrs []string
	for _, i := range list {
		for _, p := range i.Prefixes {
			addrs = append(addrs, netip.AddrPortFrom(p.Addr(), PeerPort).String())
		}
	}
	return addrs
}

// seeder writes what a database has of a new cluster, or of a new node.
type seeder struct {
	FormOptions
	home      string // directory of the database
	cluster   string // GUID
	id        uint32 // of the node
	authority *peer.Authority
	conf      *raftpb.ConfState
	tx        *Tx
}

// certify gives the first node its certificate.
func (s *seeder) certify(dir string) error {
	key, err := peer.NewKey()
	if err != nil {
		return err
	}
	id := peer.Identity{Cluster: s.cluster, Node: firstNode, Copy: firstNode, Name: s.Node}
	cred, err := s.authority.Credentials(key, id, s.Time)
	if err != nil {
		return err
	}
	return saveCredentials(dir, cred)
}

// hidden writes the records that are no part of the registry, and the lease state.
func (s *seeder) hidden() error {
	ca, err := s.authority.PEM()
	if err != nil {
		return err
	}
	return errors.Join(
		s.tx.setSealed(hiddenAuthority, ca),
		s.tx.setHidden(hiddenNextCopy, binary.BigEndian.AppendUint64(nil, firstNode+1)),
		s.tx.setMember(&pb.Member{Copy: firstNode, Node: firstNode, Addresses: s.Addresses, Version: commandVersion}),
		s.tx.addLeaseCommand(lease.Command{Kind: lease.CommandRole, Node: firstNode, Role: lease.Member}),
	)
}

// Of SameSubnetDelay and SameSubnetThreshold, which give the lease constants.
const (
	defaultDelay     = 250 * time.Millisecond
	defaultThreshold = 4
)

// fill makes entry 1, the root, and entry 2, one command with all the rest.
func (s *seeder) fill(empty *revision) (*revision, error) {
	conf, err := proto.Marshal(s.conf)
	if err != nil {
		return nil, err
	}
	security, err := sd.DefaultKey().Marshal()
	if err != nil {
		return nil, err
	}
	root := info{nextSeq: 1, mod: 1, secMod: 1, security: security, lastWrite: s.Time.UnixNano()}
	txn := empty.begin()
	txn.set(recordKey(spaceInfo, uint64(Root), 0), root.encode())
	rev, err := txn.commit(&pb.Mark{Index: 1, Term: 1, ConfState: conf})
	if err != nil {
		return nil, err
	}
	last := Root
	s.tx = &Tx{rev: rev, home: s.home, update: true, now: s.Time.UnixNano(), newID: func() KeyID { last++; return last }}
	defer s.tx.discard()
	if err = s.all(); err != nil {
		return nil, err
	}
	c := &pb.Command{Time: s.tx.now, Who: Who{Call: "form"}.encode(), Ops: s.tx.ops}
	data, err := proto.Marshal(c)
	if err != nil {
		return nil, err
	}
	a, err := newApplier(rev, func(string) {})
	if err != nil {
		return nil, err
	}
	var result error
	err = a.apply([]entry{{Entry: &raftpb.Entry{Index: new(uint64(2)), Term: new(uint64(1)), Data: data}}}, func(b *batch) error {
		result = codeError(b.outcomes[0].result.Code)
		return nil
	})
	return a.revision, errors.Join(err, result)
}

func (s *seeder) all() error {
	nameRes, addrRes := newGUID(), newGUID()
	core, depends := []string{nameRes}, ""
	if s.AccessPoint.IsValid() {
		core, depends = []string{addrRes, nameRes}, "(["+addrRes+"])"
	}
	err := errors.Join(
		s.hidden(),
		s.tx.seedHeartbeat(s.Heartbeat),
		s.tx.setTyped(Root, ValClusterName, s.Cluster),
		s.tx.setTyped(Root, ValClusterID, s.cluster),
		s.tx.setTyped(Root, ValNameResource, nameRes),
		s.tx.setTyped(Root, ValNextNodeID, uint32(firstNode+1)),
		s.tx.setTyped(Root, ValFunctionalLevel, s.Version.Highest>>16),
		s.tx.setTyped(Root, ValUpgradeVersion, s.Version.Highest&0xffff),
	)
	if err != nil {
		return err
	}
	for _, container := range []string{
		KeyNodes, KeyGroups, KeyResources, KeyResourceTypes, KeyNetworks, KeyNetworkInterfaces, KeyGroupSets,
		KeyAffinityRules, KeyCheckpoints, KeyDependencies, KeyParameters,
	} {
		if _, _, err := s.tx.CreateKey(Root, container, nil); err != nil {
			return err
		}
	}
	return errors.Join(
		s.nodeKey(),
		s.tx.createObject(KeyGroups, newGUID(),
			ValName, "Cluster Group", ValPersistentState, uint32(PersistentOnline), ValGroupType, uint32(GroupTypeCore),
			ValFlags, uint32(FlagCore), ValContains, core),
		s.tx.createObject(KeyGroups, newGUID(),
			ValName, "Available Storage", ValPersistentState, uint32(PersistentOnline), ValGroupType, uint32(GroupTypeStorage),
			ValFlags, uint32(FlagCore)),
		s.tx.createObject(KeyResources, nameRes,
			ValName, "Cluster Name", ValType, "Network Name", ValPersistentState, uint32(PersistentOnline), ValFlags, uint32(FlagCore)),
		s.tx.createObject(KeyResources, nameRes+`\`+KeyParameters, ValName, s.Cluster, ValDNSName, s.Cluster),
		s.tx.createObject("", KeyQuorum, ValQuorumResource, "", ValQuorumPath, "", ValQuorumLogSize, uint32(0)),
		s.types(),
		s.networks(),
		s.accessPoint(nameRes, addrRes, depends),
	)
}

// accessPoint makes "Cluster IP Address", which "Cluster Name" depends on.
func (s *seeder) accessPoint(name, id, depends string) error {
	if depends == "" {
		return nil
	}
	networks, err := Objects(s.tx, ClassNetwork)
	if err != nil {
		return err
	}
	kind, network := "IP Address", ""
	mask := []any{ValSubnetMask, net.IP(net.CIDRMask(s.AccessPoint.Bits(), s.AccessPoint.Addr().BitLen())).String()}
	if s.AccessPoint.Addr().Is6() {
		kind, mask = "IPv6 Address", []any{ValPrefixLength, uint32(s.AccessPoint.Bits())}
	}
	at, err := s.networkOf(s.AccessPoint)
	if err != nil {
		return err
	}
	for _, n := range networks {
		if n.ID == at {
			network = n.Name
		}
	}
	if network == "" {
		return fmt.Errorf("no network of this node holds %s", s.AccessPoint.Addr())
	}
	return errors.Join(
		s.tx.createObject(KeyResources, name, ValDependencies, depends),
		s.tx.createObject(KeyResources, id,
			ValName, "Cluster IP Address", ValType, kind, ValPersistentState, uint32(PersistentOnline), ValFlags, uint32(FlagCore)),
		s.tx.createObject(KeyResources, id+`\`+KeyParameters,
			append([]any{ValAddress, s.AccessPoint.Addr().String(), ValNetwork, network}, mask...)...),
	)
}

// networkOf is the id of the network of the interface that has the subnet of an address.
func (s *seeder) networkOf(p netip.Prefix) (string, error) {
	list, err := NetworkInterfaces(s.tx)
	if err != nil {
		return "", err
	}
	for _, i := range s.Interfaces {
		for _, own := range i.Prefixes {
			if !own.Contains(p.Addr()) {
				continue
			}
			for _, n := range list {
				if n.Adapter == i.Name {
					return n.Network, nil
				}
			}
		}
	}
	return "", nil
}

// nodeKey makes the key of the node s.id.
func (s *seeder) nodeKey() error {
	return s.tx.createObject(KeyNodes, strconv.Itoa(int(s.id)),
		ValNodeName, s.Node, ValNodeInstanceID, newGUID(), ValMajorVersion, s.Version.Major, ValMinorVersion, s.Version.Minor,
		ValBuildNumber, s.Version.Build, ValCSDVersion, "", ValNodeHighest, s.Version.Highest, ValNodeLowest, s.Version.Lowest,
		ValNodeWeight, uint32(1), ValDynamicWeight, uint32(1))
}

// createObject makes a key with values; each name is followed by a string, uint32 or list of strings. An object of a class
// gets its Parameters.
func (tx *Tx) createObject(container, id string, values ...any) error {
	path := id
	if container != "" {
		path = container + `\` + id
	}
	key, created, err := tx.CreateKey(Root, path, nil)
	if err != nil {
		return err
	}
	for i := 0; i < len(values); i += 2 {
		if err = tx.setTyped(key, values[i].(string), values[i+1]); err != nil {
			return err
		}
	}
	if container == "" || !created {
		return nil
	}
	_, _, err = tx.CreateKey(key, KeyParameters, nil)
	return err
}

func (tx *Tx) setTyped(key KeyID, name string, v any) error {
	switch v := v.(type) {
	case string:
		return tx.SetString(key, name, v)
	case uint32:
		return tx.SetDWord(key, name, v)
	case []string:
		return tx.SetStrings(key, name, v)
	}
	return fmt.Errorf("value %s: type %T", name, v)
}

//go:embed restypes.csv
var resourceTypes []byte

// ResourceType is one of the types that every cluster has.
type ResourceType struct {
	Name, DisplayName, DLL string
	Class, Subclass        uint32 // CLUSTER_RESOURCE_CLASS and its flags
	LooksAlive, IsAlive    uint32 // milliseconds
	Characteristics        uint32 // CLUS_CHARACTERISTICS
}

// DefaultTypes lists the resource types of a new cluster.
func DefaultTypes() ([]ResourceType, error) {
	rows, err := csv.NewReader(bytes.NewReader(resourceTypes)).ReadAll()
	if err != nil {
		return nil, fmt.Errorf("resource types: %w", err)
	}
	var list []ResourceType
	for _, r := range rows[1:] {
		t := ResourceType{Name: r[0], DisplayName: r[1], DLL: r[2]}
		for i, to := range []*uint32{&t.Class, &t.Subclass, &t.LooksAlive, &t.IsAlive, &t.Characteristics} {
			n, err := strconv.ParseUint(r[3+i], 0, 32)
			if err != nil {
				return nil, fmt.Errorf("resource type %s: %w", t.Name, err)
			}
			*to = uint32(n)
		}
		list = append(list, t)
	}
	return list, nil
}

func (s *seeder) types() error {
	list, err := DefaultTypes()
	if err != nil {
		return err
	}
	for _, t := range list {
		err := s.tx.createObject(KeyResourceTypes, t.Name,
			ValName, t.DisplayName, ValDLLName, t.DLL, ValLooksAlive, t.LooksAlive, ValIsAlive, t.IsAlive)
		if err != nil {
			return err
		}
	}
	return nil
}

// newGUID makes a random GUID in the form that cluster object ids have.
func newGUID() string {
	var b [16]byte
	_, _ = io.ReadFull(rand.Reader, b[:]) // crypto/rand does not fail
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
