package registry

import (
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// OpError says which operation of an Update failed. Unwrap gives one of the sentinel errors.
type OpError struct {
	Op  int // from 0
	Err error
}

func (e *OpError) Error() string { return fmt.Sprintf("operation %d: %v", e.Op, e.Err) }

func (e *OpError) Unwrap() error { return e.Err }

var ErrRevoked = errors.New("incarnation is barred")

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

// CommandVersion is the newest version of commands that this program knows. A command is proposed only when all nodes know its version.
const CommandVersion = RideThroughVersion

// RideThroughVersion is the first version whose nodes probe new resources on request, join with
// resources that they cannot stop, and wait for a group's clean stop time. See AllKnow.
const RideThroughVersion = 6

// KnownVersion is the newest Status.Version with which this program can take part.
const KnownVersion uint32 = CommandVersion

// NamedVersion is the first version of commands that the history tells of only when they name who asked for them. What the cluster changes by itself
// may be much, and would push out the rest.
const NamedVersion = 5

// ChainsVersion brought no new command, but nodes that carry out chains of actions (failover/chain.go). See AllKnow and Tx.Requires.
const ChainsVersion = 4

// Requires lets the update happen only while all nodes know this version, and be applied by none that does not: ErrOldNodes.
func (tx *Tx) Requires(version uint32) { tx.version = max(tx.version, version) }

// RequiredVersion is the version that a node must know to apply c, while all know the given one. Only what would be in the history has NamedVersion for its
// sake: of the rest a node that goes back to an earlier program understands as much as it can.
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

// ErrUnknown stops a node that meets a command which a newer version wrote.
var ErrUnknown = errors.New("unknown command: this node needs a newer version of clusd")

// DecodeCommand refuses everything that this version does not know, because a
// node that skipped it would differ from the others.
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
		return nil, fmt.Errorf("%w: it is of command version %d, this node knows %d", ErrUnknown, max(c.Version, 1), CommandVersion)
	}
	return c, nil
}

func (w Who) Encode() *pb.Who {
	valid := func(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
	return &pb.Who{Sid: valid(w.SID), User: valid(w.User), Remote: valid(w.Remote), Call: valid(w.Call)}
}

// IsAnonymous says that no account asked for it: a node did it by itself.
func (w Who) IsAnonymous() bool { return w.SID == "" && w.User == "" }

func DecodeWho(w *pb.Who) Who {
	return Who{SID: w.GetSid(), User: w.GetUser(), Remote: w.GetRemote(), Call: w.GetCall()}
}
