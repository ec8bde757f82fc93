package smb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
)

// smbd opens a pipe by connecting to a Unix socket, with a handshake of Samba's own that begins
// with "NPAM". The request holds the session in NDR, in a layout that changes even within a level.
// clusd knows the session already and skips it.
const (
	npamMagic      = "NPAM"
	npamHeaderSize = 12 // magic, level and the level again as the tag of a union
	maxNPAMRequest = 1 << 20
)

// readNPAM reads a handshake request and returns its level: 5 from Samba 4.16, 7 from 4.17.9 and 8
// from 4.20.
func readNPAM(r io.Reader) (level uint32, err error) {
	var head [4 + npamHeaderSize]byte
	if _, err = io.ReadFull(r, head[:]); err != nil {
		return 0, err
	}
	size, level := binary.BigEndian.Uint32(head[:]), binary.LittleEndian.Uint32(head[8:])
	switch {
	case string(head[4:8]) != npamMagic || level != binary.LittleEndian.Uint32(head[12:]):
		return 0, errors.New("invalid pipe handshake")
	case size < npamHeaderSize || size > maxNPAMRequest:
		return 0, fmt.Errorf("pipe handshake of %d bytes", size)
	case level != 5 && level != 7 && level != 8:
		return 0, fmt.Errorf("this version of Samba uses level %d of the pipe handshake; clusd knows 5, 7 and 8", level)
	}
	_, err = io.CopyN(io.Discard, r, int64(size-npamHeaderSize))
	return level, err
}

// npamReply returns the reply that accepts a pipe in message mode. It is the same in all levels.
func npamReply(level uint32) []byte {
	const (
		size           = 32
		messageMode    = 2
		deviceState    = 0x05ff // reads messages, is of type message, has unlimited instances
		allocationSize = 4096
	)
	le := binary.LittleEndian
	b := append(binary.BigEndian.AppendUint32(nil, size), npamMagic...)
	b = le.AppendUint32(le.AppendUint32(b, level), level)
	b = le.AppendUint16(le.AppendUint16(b, messageMode), deviceState)
	b = le.AppendUint64(le.AppendUint32(b, 0), allocationSize) // aligned to 8
	return le.AppendUint32(b, 0)                               // STATUS_SUCCESS
}

// messageConn is a pipe after its handshake, where a 16-bit length precedes each message. Read
// returns the messages as one stream, and each Write sends one message.
type messageConn struct {
	net.Conn
	left int // unread bytes of the current message
}

func (m *messageConn) Read(p []byte) (int, error) {
	for m.left == 0 {
		var size [2]byte
		if _, err := io.ReadFull(m.Conn, size[:]); err != nil {
			return 0, err
		}
		m.left = int(binary.LittleEndian.Uint16(size[:]))
	}
	n, err := m.Conn.Read(p[:min(len(p), m.left)])
	m.left -= n
	return n, err
}

func (m *messageConn) Write(p []byte) (int, error) {
	size := len(p)
	if size > math.MaxUint16 {
		return 0, fmt.Errorf("pipe message of %d bytes", size)
	}
	n, err := m.Conn.Write(append(binary.LittleEndian.AppendUint16(make([]byte, 0, 2+size), uint16(size)), p...))
	return max(n-2, 0), err
}
