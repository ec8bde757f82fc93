package registry

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// OpError identifies the operation of an Update that failed. It wraps one of the sentinel errors.
type OpError struct {
	Op  int // from 0
	Err error
}

func (e *OpError) Error() string { return fmt.Sprintf("operation %d: %v", e.Op, e.Err) }

func (e *OpError) Unwrap() error { return e.Err }

// ErrRevoked means that a command had no effect, because its proposer's incarnation is revoked.
var ErrRevoked = errors.New("incarnation is revoked")

// CodeError maps a result in the log to the error that callers see.
func CodeError(c pb.Code) error {
	switch c {
	case pb.Code_CODE_OK:
		return nil
	case pb.Code_CODE_CONFLICT, pb.Code_CODE_EXISTS:
		return ErrConflict
	case pb.Code_CODE_NOT_FOUND:
		return ErrNotFound
	case pb.Code_CODE_KEY_DELETED:
		return ErrKeyDeleted
	case pb.Code_CODE_HAS_SUB_KEYS:
		return ErrHasSubKeys
	case pb.Code_CODE_TOO_LARGE:
		return ErrTooLarge
	case pb.Code_CODE_TOO_DEEP:
		return ErrTooDeep
	case pb.Code_CODE_INVALID:
		return ErrInvalidName
	case pb.Code_CODE_BARRED:
		return ErrRevoked
	case pb.Code_CODE_REFUSED:
		return ErrRefused
	case pb.Code_CODE_NOT_LEADER:
		return ErrNotLeader
	}
	return fmt.Errorf("result code %d", c)
}

// CommandVersion is the newest command version that this binary knows. A command is proposed only
// when all nodes know its version.
const CommandVersion = RoutineVersion

// RoutineVersion is the first version whose nodes check their standby resources, and wait for work
// outside of a resource's processes. The other features of the same release share the number. See
// AllKnow.
const RoutineVersion = 12

// DatabaseVersion is the first version whose nodes back up PostgreSQL, and obey its properties for
// TLS, access rules and the WAL directory. See AllKnow.
const DatabaseVersion = 11

// MachineVersion is the first version whose nodes tell a copy of a node from its original. The
// other features of the same release share the number. See AllKnow.
const MachineVersion = 10

// SecretsVersion is the first version whose nodes pass secrets to every type of resource. The other
// features of the same release share the number. See AllKnow.
const SecretsVersion = 9

// AffinityVersion is the first version whose nodes keep affinity rules and fault domains, and obey
// them. The other features of the same release share the number. See AllKnow.
const AffinityVersion = 8

// WitnessVersion is the first version whose nodes can use a witness on storage.
const WitnessVersion = AffinityVersion

// MaintenanceVersion is the first version whose nodes obey maintenance mode, keep the output of
// resources and read local accounts from the database. See AllKnow.
const MaintenanceVersion = 7

// RideThroughVersion is the first version whose nodes probe new resources on request, join with
// resources that they cannot stop, and wait for a group's clean stop time. See AllKnow.
const RideThroughVersion = 6

// KnownVersion is the highest command version of a cluster that this binary can take part in.
const KnownVersion uint32 = CommandVersion

// NamedVersion is the first command version in which the history omits commands without a user. The
// cluster's own changes would otherwise push out those of clients.
const NamedVersion = 5

// ChainsVersion added no command. Its nodes carry out action chains (failover/chain.go). See
// DB.AllKnow and Tx.Requires.
const ChainsVersion = 4

// Requires makes the update fail with ErrOldNodes unless all nodes know this version. No older node
// applies it.
func (tx *Tx) Requires(version uint32) { tx.version = max(tx.version, version) }

// RequiredVersion returns the version that a node must know to apply c, given that all nodes know
// known. It uses NamedVersion only for commands that would otherwise enter the history, so that a
// downgraded node understands as many commands as possible.
func RequiredVersion(c *pb.Command, known uint32) uint32 {
	version := max(1, c.Version)
	for _, g := range c.Guards {
		if g.Kind > pb.GuardKind_GUARD_HIDDEN {
			version = max(version, 2)
		}
	}
	for _, o := range c.Ops {
		switch o.Kind { //nolint:exhaustive // the rest is of version 1
		case pb.OpKind_OP_CLUSTER_TIME, pb.OpKind_OP_SET_VOLATILE, pb.OpKind_OP_DELETE_VOLATILE:
			version = max(version, 2)
		case pb.OpKind_OP_ASKED:
			version = max(version, AskedVersion)
		}
		if o.Key != 0 && known >= NamedVersion && DecodeWho(c.Who).IsAnonymous() {
			version = max(version, NamedVersion)
		}
	}
	return version
}

// ErrUnknown stops a node that meets a command of a newer version.
var ErrUnknown = errors.New("unknown command: this node needs a newer version of clusd")

// DecodeCommand decodes a command. It rejects anything that this version does not know, because a
// node that skipped it would diverge from the others.
func DecodeCommand(data []byte) (*pb.Command, error) {
	c := &pb.Command{}
	if err := proto.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("%w: command: %w", dberr.ErrDamaged, err)
	}
	unknown := c.Version > CommandVersion || pb.HasUnknown(c) || c.Who != nil && pb.HasUnknown(c.Who)
	for _, g := range c.Guards {
		unknown = unknown || pb.HasUnknown(g) || g.Kind == pb.GuardKind_GUARD_UNSPECIFIED || pb.GuardKind_name[int32(g.Kind)] == ""
	}
	for _, o := range c.Ops {
		unknown = unknown || pb.HasUnknown(o) || o.Kind == pb.OpKind_OP_UNSPECIFIED || pb.OpKind_name[int32(o.Kind)] == ""
	}
	if unknown {
		return nil, fmt.Errorf("%w: it has command version %d, this node knows %d", ErrUnknown, max(c.Version, 1), CommandVersion)
	}
	return c, nil
}

// Encode returns the form of w that commands carry.
func (w Who) Encode() *pb.Who {
	valid := func(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
	return &pb.Who{Sid: valid(w.SID), User: valid(w.User), Remote: valid(w.Remote), Call: valid(w.Call)}
}

// IsAnonymous reports whether the change has no user, so that a node made it by itself.
func (w Who) IsAnonymous() bool { return w.SID == "" && w.User == "" }

// DecodeWho is the inverse of Who.Encode.
func DecodeWho(w *pb.Who) Who {
	return Who{SID: w.GetSid(), User: w.GetUser(), Remote: w.GetRemote(), Call: w.GetCall()}
}
