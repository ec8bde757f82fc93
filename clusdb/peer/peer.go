// Package peer carries opaque frames between the nodes of one cluster over mutual TLS, and lets new
// nodes join.
//
// The owner (clusdb) passes frames to Send and receives them through Config.Handler. Frames may be
// lost, but those of one peer and priority arrive in order. Each peer has two connections per
// direction, one for urgent frames and one for the rest, so that neither waits for the other.
// Snapshots use separate connections (SendBulk), and so do two-way byte streams (OpenStream). A new
// node obtains a certificate with a token (Join).
//
// DESIGN.md describes the threats, the trade-offs and the goroutines. The package must stay
// independent of raft, leases and the database, and makes no decision about a peer's health.
package peer

import (
	"context"
	"net"
	"time"
)

// ID is the raft ID of one replica. It is never reused. 0 means none.
type ID uint64

// Identity is the identity in a node's certificate.
type Identity struct {
	Cluster string // id of the cluster: a UUID in lower case
	Node    uint32 // node ID
	Copy    ID
	Name    string // node name, for messages
}

// Addrs are the addresses (host:port) of one peer, the preferred one first: one per interconnect.
type Addrs []string

// Config configures a Transport. Its functions are called on the Transport's goroutines with no
// lock held, and must be safe for concurrent use. A nil function is not called. The zero value of a
// limit selects its default.
type Config struct {
	Credentials *Credentials
	Epoch       uint64
	Incarnation []byte // opaque, told to each peer; up to MaxIncarnation bytes

	// Handler receives a frame, which is valid until it returns. Calls for one peer and priority
	// are sequential and in order. While it blocks, that lane is not read, but the peer does not
	// consider this node dead.
	Handler func(from ID, frame []byte)
	// BulkHandler receives what a peer sends with SendBulk. r returns io.EOF only when everything
	// has arrived with the right checksum. The transfer succeeds only if the handler reads that EOF
	// and returns nil. Any error is passed to the sender. ctx ends with the connection or the
	// Transport.
	BulkHandler func(ctx context.Context, from ID, header []byte, r *BulkReader) error
	// JoinHandler decides whether a node may join. The text of a *Refused is sent to that node, and
	// that of other errors is not. If it is nil, no node can join here. A request with the
	// PublicKey of an earlier one is a retry after a lost reply.
	JoinHandler func(ctx context.Context, req *JoinRequest) (*JoinReply, error)
	// CallHandler answers a Call within HandshakeTimeout. If it is nil, calls are refused.
	CallHandler func(ctx context.Context, from Identity, req []byte) (reply []byte, err error)
	// StreamHandler serves what a peer opens with OpenStream. It either returns an error, which
	// refuses the stream, or calls accept once, within HandshakeTimeout. The stream is closed when
	// the handler returns. The handler must return once the stream is done. If it is nil, streams
	// are refused.
	StreamHandler func(from Hello, header []byte, accept func() *Stream) error

	Revoked func(ID) bool     // whether a replica is permanently refused
	Serving func() bool       // whether this node is part of a serving majority; sent to revoked peers
	Admit   func(Hello) error // lets the owner refuse a peer, e.g. by its incarnation

	// RareProbes reports whether every peer has this function too, and so tolerates long silence.
	// An idle connection is then probed once per PingIdle times the number of peers.
	RareProbes func() bool

	// MaxSilence returns how long the owner can wait for a dead connection to be noticed. A large
	// cluster extends DeadAfter up to this time. It may be nil.
	MaxSilence func() time.Duration

	OnReachable   func(id ID, h Hello)   // the urgent lane to id has connected or recovered; resend important frames
	OnUnreachable func(id ID, err error) // a connection is lost or silent, or failed; sent frames may be lost
	OnNewEpoch    func(epoch uint64)     // a member that is not revoked is in a later epoch
	OnRefused     func(Refusal)          // one side refused the other; called for each attempt

	Dial func(ctx context.Context, addr string) (net.Conn, error) // default: TCP with keepalive
	Now  func() time.Time                                         // clock for the validity of certificates and the skew of a joining node; default time.Now

	Limits
}

// Limits bound time and memory.
type Limits struct {
	PingEvery        time.Duration // shortest keepalive interval of a busy connection; at most twice that; default 50 ms
	PingIdle         time.Duration // shortest probe interval of an idle connection; default 1 s
	DeadAfter        time.Duration // silence, beyond the round trip, after which a connection is replaced; default 300 ms
	DialTimeout      time.Duration // for one attempt on one address, with the handshake; default 1 s
	DialStagger      time.Duration // delay before the next address is tried in parallel; default 50 ms
	BackoffMin       time.Duration // first pause after a failed round of attempts; default 50 ms
	BackoffMax       time.Duration // default 500 ms
	HandshakeTimeout time.Duration // for an accepted connection to authenticate; default 3 s
	BulkStall        time.Duration // silence that ends a bulk stream or a Stream; default 10 s
	JoinTimeout      time.Duration // for the JoinHandler; default 30 s

	MaxFrame       int // bytes of a frame given to Send; default 8 MiB
	MaxUrgent      int // bytes of a frame given to SendUrgent; default 64 KiB
	QueueFrames    int // per peer and priority; default 2048, and at most 512 urgent ones
	QueueOctets    int // per peer and priority; default 16 MiB
	MaxHandshakes  int // unauthenticated connections, in all and per peer address; default 64
	MaxPerAddress  int // of these, from one unknown address; default 16
	MaxBulk        int // bulk streams that are received at once; default 4
	JoinsPerMinute int // requests from one address; default 20
}

// Hello is a peer's greeting.
type Hello struct {
	Identity
	Epoch       uint64
	Incarnation []byte
	Addr        string // remote address of the connection
	Version     uint32 // negotiated protocol version
	Call        bool   // the connection carries one Call
}

// Refusal reports that one side refused the other. Err is a *Refused.
type Refusal struct {
	Peer ID     // 0 if not known
	Addr string // remote address
	ByUs bool
	Err  error
}

// Limits that do not change.
const (
	MaxIncarnation  = 256
	MaxBulkHeader   = 64 << 10
	MaxStreamHeader = 256
	MaxJoinRequest  = 16 << 10
	MaxJoinAddrs    = 64
	MaxJoinReply    = 1 << 20
)
