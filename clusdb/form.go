package clusdb

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/internal/store"
	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/routed"
	"clusd/internal/host/atomicfile"
)

// FormOptions describe a new cluster of one node.
type FormOptions struct {
	Cluster      string             // name of the cluster
	Node         string             // name of this node
	Version      schema.Version     // reported version; default the persona 2022
	Interfaces   []schema.Interface // nil: those found on the machine
	AdapterLabel string             // default "Ethernet": interfaces are named "NODE1 - Ethernet", "NODE1 - Ethernet 2"
	Addresses    []string           // host:port where the other nodes reach this one; default the addresses of Interfaces with port 3344
	Time         time.Time          // default now
	Heartbeat    schema.Heartbeat   // default DefaultHeartbeat()

	// AccessPoint is the address of the cluster name. It must be in a network of Interfaces. The
	// zero value means none.
	AccessPoint netip.Prefix
}

// firstNode is the node ID and the raft ID of the node that forms a cluster.
const firstNode = 1

// Form creates the database of a new one-node cluster in dir, which must be Vacant. It has the
// layout of a Windows cluster: the node's networks, the default resource types, "Cluster Group"
// with "Cluster Name", and "Available Storage".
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
	if err = atomicfile.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	mem, err := store.OpenMemory(&pb.Mark{})
	if err != nil {
		return err
	}
	defer mem.Shutdown() //nolint:errcheck // in memory
	s := seeder{FormOptions: o, home: dir, cluster: schema.NewID(), id: firstNode, conf: &raftpb.ConfState{Voters: []uint64{firstNode}}}
	if err = newSecretsKey(dir); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if s.authority, err = peer.NewAuthority(s.cluster, o.Time); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	rev, err := s.fill(mem.Current.Load())
	if err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := s.certify(dir); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := store.SaveSnapshot(context.Background(), dir, rev); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	if err := os.RemoveAll(filepath.Join(dir, joinKeyFile)); err != nil {
		return fmt.Errorf("form cluster: %w", err)
	}
	// The log is written last, because its presence marks the database as complete.
	mark := rev.Mark
	id := &pb.LogID{Cluster: s.cluster, Copy: firstNode, Node: firstNode}
	hs := &raftpb.HardState{Term: new(mark.Term), Commit: new(mark.Index)}
	meta := &raftpb.SnapshotMetadata{Index: new(mark.Index), Term: new(mark.Term), ConfState: s.conf}
	return raftlog.Create(filepath.Join(dir, logDir), id, hs, meta)
}

// Vacant reports whether a cluster can be formed in dir: it is absent, empty, or holds only the key
// of a failed Join.
func Vacant(dir string) bool {
	files, _ := os.ReadDir(dir)
	return len(files) == 0 || len(files) == 1 && files[0].Name() == joinKeyFile
}

// checkName returns an error if name is not a valid cluster or node name.
func checkName(name string) error {
	if units, ok := registry.NameUnits(name); !ok || units == 0 || units > 63 {
		return fmt.Errorf("%w: %q", registry.ErrInvalidName, name)
	}
	return nil
}

// complete checks the node name and fills in the defaults.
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
	if o.Version == (schema.Version{}) {
		o.Version = schema.Personas()[schema.DefaultPersona]
	}
	var err error
	if o.Interfaces == nil {
		o.Interfaces, err = schema.MachineInterfaces()
	}
	if o.Addresses == nil {
		o.Addresses = peerAddresses(o.Interfaces)
	}
	return err
}

// PeerPort is the default TCP port for traffic between nodes.
const PeerPort = 3344

// peerAddresses returns the addresses at which other nodes reach a node with these interfaces.
func peerAddresses(list []schema.Interface) []string {
	var addrs []string
	for _, i := range list {
		for _, p := range i.Prefixes {
			addrs = append(addrs, netip.AddrPortFrom(p.Addr(), PeerPort).String())
		}
	}
	return addrs
}

// seeder writes the initial records of a new cluster or node.
type seeder struct {
	FormOptions
	home      string // directory of the database
	cluster   string // GUID
	id        uint32 // node ID
	authority *peer.Authority
	conf      *raftpb.ConfState
	tx        *registry.Tx
}

// certify issues the first node's certificate.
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

// hidden writes the hidden records and the lease state.
func (s *seeder) hidden() error {
	ca, err := s.authority.PEM()
	if err != nil {
		return err
	}
	return errors.Join(
		s.tx.SetSealed(registry.HiddenAuthority, ca),
		s.tx.SetHidden(registry.HiddenNextCopy, binary.BigEndian.AppendUint64(nil, firstNode+1)),
		s.tx.SetMember(&pb.Member{Copy: firstNode, Node: firstNode, Addresses: s.Addresses, Version: registry.CommandVersion}),
		s.tx.AddLeaseCommand(lease.Command{Kind: lease.CommandRole, Node: firstNode, Role: lease.Member}),
	)
}

// fill writes entry 1, the root key, and entry 2, a command that creates everything else.
func (s *seeder) fill(empty *store.Revision) (*store.Revision, error) {
	conf, err := proto.Marshal(s.conf)
	if err != nil {
		return nil, err
	}
	security, err := sd.DefaultKey().Marshal()
	if err != nil {
		return nil, err
	}
	rev, err := registry.CreateRoot(empty, security, s.Time, conf)
	if err != nil {
		return nil, err
	}
	last := registry.Root
	s.tx = registry.NewTx(rev, s.home, nil)
	s.tx.BeginUpdate(s.Time, func() registry.KeyID { last++; return last })
	defer s.tx.Discard()
	if err = s.all(); err != nil {
		return nil, err
	}
	c := &pb.Command{Time: s.Time.UnixNano(), Who: registry.Who{Call: "form"}.Encode(), Ops: s.tx.Command(registry.Who{}).GetOps()}
	data, err := proto.Marshal(c)
	if err != nil {
		return nil, err
	}
	a, err := registry.NewApplier(rev, func(string) {})
	if err != nil {
		return nil, err
	}
	var result error
	err = a.Apply([]registry.Entry{{Entry: &raftpb.Entry{Index: new(uint64(2)), Term: new(uint64(1)), Data: data}}}, func(b *registry.Batch) error {
		result = registry.CodeError(b.Outcomes[0].Result.Code)
		return nil
	})
	return a.Revision, errors.Join(err, result)
}

func (s *seeder) all() error {
	nameRes, addrRes := schema.NewID(), schema.NewID()
	core, depends := []string{nameRes}, ""
	if s.AccessPoint.IsValid() {
		core, depends = []string{addrRes, nameRes}, "(["+addrRes+"])"
	}
	err := errors.Join(
		s.hidden(),
		schema.SeedHeartbeat(s.tx, s.Heartbeat),
		schema.SetTyped(s.tx, registry.Root, schema.ValClusterName, s.Cluster),
		schema.SetTyped(s.tx, registry.Root, schema.ValClusterID, s.cluster),
		schema.SetTyped(s.tx, registry.Root, schema.ValNameResource, nameRes),
		schema.SetTyped(s.tx, registry.Root, schema.ValNextNodeID, uint32(firstNode+1)),
		schema.SetTyped(s.tx, registry.Root, schema.ValFunctionalLevel, s.Version.Highest>>16),
		schema.SetTyped(s.tx, registry.Root, schema.ValUpgradeVersion, s.Version.Highest&0xffff),
	)
	if err != nil {
		return err
	}
	for _, container := range []string{
		schema.KeyNodes, schema.KeyGroups, schema.KeyResources, schema.KeyResourceTypes, schema.KeyNetworks, schema.KeyNetworkInterfaces, schema.KeyGroupSets,
		schema.KeyAffinityRules, schema.KeyCheckpoints, schema.KeyDependencies, schema.KeyParameters,
	} {
		if _, _, err := s.tx.CreateKey(registry.Root, container, nil); err != nil {
			return err
		}
	}
	return errors.Join(
		s.nodeKey(),
		schema.CreateObject(s.tx, schema.KeyGroups, schema.NewID(),
			schema.ValName, "Cluster Group", schema.ValPersistentState, uint32(schema.PersistentOnline), schema.ValGroupType, uint32(schema.GroupTypeCore),
			schema.ValFlags, uint32(schema.FlagCore), schema.ValContains, core),
		schema.CreateObject(s.tx, schema.KeyGroups, schema.NewID(),
			schema.ValName, "Available Storage", schema.ValPersistentState, uint32(schema.PersistentOnline), schema.ValGroupType, uint32(schema.GroupTypeStorage),
			schema.ValFlags, uint32(schema.FlagCore)),
		schema.CreateObject(s.tx, schema.KeyResources, nameRes,
			schema.ValName, "Cluster Name", schema.ValType, "Network Name", schema.ValPersistentState, uint32(schema.PersistentOnline), schema.ValFlags, uint32(schema.FlagCore)),
		schema.CreateObject(s.tx, schema.KeyResources, nameRes+`\`+schema.KeyParameters, schema.ValName, s.Cluster, schema.ValDNSName, s.Cluster),
		schema.CreateObject(s.tx, "", schema.KeyQuorum, schema.ValQuorumResource, "", schema.ValQuorumPath, "", schema.ValQuorumLogSize, uint32(0)),
		s.types(),
		s.networks(),
		s.accessPoint(nameRes, addrRes, depends),
	)
}

// accessPoint creates "Cluster IP Address", which "Cluster Name" depends on.
func (s *seeder) accessPoint(name, id, depends string) error {
	if depends == "" {
		return nil
	}
	networks, err := schema.Objects(s.tx, schema.ClassNetwork)
	if err != nil {
		return err
	}
	kind, network := "IP Address", ""
	mask := []any{schema.ValSubnetMask, net.IP(net.CIDRMask(s.AccessPoint.Bits(), s.AccessPoint.Addr().BitLen())).String()}
	if s.AccessPoint.Addr().Is6() {
		kind, mask = "IPv6 Address", []any{schema.ValPrefixLength, uint32(s.AccessPoint.Bits())}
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
		schema.CreateObject(s.tx, schema.KeyResources, name, schema.ValDependencies, depends),
		schema.CreateObject(s.tx, schema.KeyResources, id,
			schema.ValName, "Cluster IP Address", schema.ValType, kind, schema.ValPersistentState, uint32(schema.PersistentOnline), schema.ValFlags, uint32(schema.FlagCore)),
		schema.CreateObject(s.tx, schema.KeyResources, id+`\`+schema.KeyParameters,
			append([]any{schema.ValAddress, s.AccessPoint.Addr().String(), schema.ValNetwork, network}, mask...)...),
	)
}

// networkOf returns the ID of the network whose subnet contains p, or else of a routed network.
func (s *seeder) networkOf(p netip.Prefix) (string, error) {
	list, err := schema.NetworkInterfaces(s.tx)
	if err != nil {
		return "", err
	}
	candidates := slices.DeleteFunc(slices.Clone(s.Interfaces), func(i schema.Interface) bool {
		return !slices.ContainsFunc(i.Prefixes, func(own netip.Prefix) bool { return own.Contains(p.Addr()) })
	})
	if i, ok := routed.Choose(s.Interfaces, func(i schema.Interface) netip.Addr { return i.Router }, p.Addr()); ok {
		candidates = append(candidates, i)
	}
	for _, i := range candidates {
		for _, n := range list {
			if n.Adapter == i.Name {
				return n.Network, nil
			}
		}
	}
	return "", nil
}

// nodeKey creates the registry key of the node s.id.
func (s *seeder) nodeKey() error {
	return schema.CreateObject(s.tx, schema.KeyNodes, strconv.Itoa(int(s.id)),
		schema.ValNodeName, s.Node, schema.ValNodeInstanceID, schema.NewID(), schema.ValMajorVersion, s.Version.Major, schema.ValMinorVersion, s.Version.Minor,
		schema.ValBuildNumber, s.Version.Build, schema.ValCSDVersion, "", schema.ValNodeHighest, s.Version.Highest, schema.ValNodeLowest, s.Version.Lowest,
		schema.ValNodeWeight, uint32(1), schema.ValDynamicWeight, uint32(1))
}

func (s *seeder) types() error {
	list, err := schema.DefaultTypes()
	if err != nil {
		return err
	}
	for _, t := range list {
		err := schema.CreateObject(s.tx, schema.KeyResourceTypes, t.Name,
			schema.ValName, t.DisplayName, schema.ValDLLName, t.DLL, schema.ValLooksAlive, t.LooksAlive, schema.ValIsAlive, t.IsAlive)
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *seeder) networks() error {
	_, err := schema.SetInterfaces(s.tx, schema.Adapters{Node: s.id, Name: s.Node, Label: s.AdapterLabel, List: s.Interfaces})
	return err
}
