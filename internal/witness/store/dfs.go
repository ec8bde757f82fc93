package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"sync"

	"clusd/internal/api/location"
)

// flaws reports a share of DFS.
func (s *share) flaws(ctx context.Context) ([]location.Flaw, error) {
	if err := s.connect(ctx); err != nil || !s.dfs {
		return nil, err
	}
	return []location.Flaw{{
		Cause:   "the share belongs to a DFS namespace, which can lead each node to another server",
		Remedy:  "use a share outside DFS, under the name of its own server",
		Serious: true,
	}}, nil
}

// maxRecorded limits what a recorder keeps, in bytes.
const maxRecorded = 64 << 10

// recorder keeps the first bytes that a connection receives. The SMB client does not export the
// flags of a share, so they are read from the server's answer.
type recorder struct {
	net.Conn

	mu       sync.Mutex // guards the following
	received []byte
	stopped  bool
}

func (r *recorder) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopped {
		r.received = append(r.received, b[:min(n, maxRecorded-len(r.received))]...)
	}
	return n, err
}

// stop ends the recording, and returns it.
func (r *recorder) stop() (received []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	received, r.received, r.stopped = r.received, nil, true
	return received
}

// announcesDFS reports whether a server's messages have a TREE_CONNECT response that marks its share
// as part of DFS ([MS-SMB2] 2.1, 2.2.1.2 and 2.2.10). It cannot read an encrypted session.
func announcesDFS(stream []byte) bool {
	const (
		headerSize, responseSize = 64, 16
		treeConnect              = 3
		flagsDFS                 = 0x1 | 0x2 // SMB2_SHAREFLAG_DFS and SMB2_SHAREFLAG_DFS_ROOT
		capabilityDFS            = 0x8
	)
	le := binary.LittleEndian
	for len(stream) >= 4 {
		size := int(binary.BigEndian.Uint32(stream) & 0xffffff)
		if size > len(stream)-4 {
			break
		}
		m := stream[4 : 4+size]
		stream = stream[4+size:]
		if len(m) < headerSize+responseSize || !bytes.HasPrefix(m, []byte("\xfeSMB")) {
			continue
		}
		if status, command := le.Uint32(m[8:]), le.Uint16(m[12:]); status == 0 && command == treeConnect {
			return le.Uint32(m[headerSize+4:])&flagsDFS != 0 || le.Uint32(m[headerSize+8:])&capabilityDFS != 0
		}
	}
	return false
}
