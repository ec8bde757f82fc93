package sockets

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Socket is a TCP socket of this network namespace.
type Socket struct {
	Local, Peer netip.AddrPort
	Listens     bool
	Inode       uint32
	// Unaccepted counts the connections that wait for a listener's program.
	Unaccepted uint32
	// Silence is the age of a connection on which this side has neither sent data nor closed its half.
	// It is 0 for other sockets.
	Silence time.Duration
}

// OnPort returns the TCP sockets with a local port. No program notices the question.
func OnPort(port uint16) ([]Socket, error) { return query(port, ^uint32(0)) }

// query returns the sockets of a port, or of AnyPort, that are in a set of states.
func query(port uint16, states uint32) (list []Socket, err error) {
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		r := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
		r.AddData(portQuery{family, port, states})
		messages, failed := r.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
		if failed != nil {
			return nil, fmt.Errorf("list the sockets of port %d: %w", port, failed)
		}
		for _, m := range messages {
			s, invalid := parseSocket(m)
			if invalid != nil {
				return nil, invalid
			}
			list = append(list, s)
		}
	}
	return list, nil
}

// portQuery asks for the sockets of a port with their tcp_info (struct inet_diag_req_v2).
type portQuery struct {
	family uint8
	port   uint16
	states uint32 // a bit for each
}

// Len returns the size of the struct.
func (portQuery) Len() int { return connection{}.Len() }

// Serialize encodes the struct.
func (q portQuery) Serialize() []byte {
	b := make([]byte, q.Len())
	b[0] = q.family
	b[1] = unix.IPPROTO_TCP
	b[2] = 1 << (netlink.INET_DIAG_INFO - 1)
	binary.NativeEndian.PutUint32(b[4:], q.states)
	binary.BigEndian.PutUint16(b[8:], q.port)
	return b
}

// diagMessage is struct inet_diag_msg.
type diagMessage struct {
	Family, State       uint8
	_                   [2]byte
	LocalPort, PeerPort [2]byte
	Local, Peer         [16]byte
	_                   [16]byte
	ReceiveQueue        uint32
	_                   [8]byte
	Inode               uint32
}

func (m *diagMessage) address(ip [16]byte, port [2]byte) netip.AddrPort {
	addr := netip.AddrFrom16(ip).Unmap()
	if m.Family == unix.AF_INET {
		addr = netip.AddrFrom4([4]byte(ip[:4]))
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(port[:]))
}

var errMessage = errors.New("the kernel's description of a socket is incomplete")

func parseSocket(data []byte) (Socket, error) {
	var m diagMessage
	size, err := binary.Decode(data, binary.NativeEndian, &m)
	if err != nil {
		return Socket{}, errMessage
	}
	s := Socket{Local: m.address(m.Local, m.LocalPort), Peer: m.address(m.Peer, m.PeerPort), Inode: m.Inode}
	switch m.State {
	case netlink.TCP_LISTEN:
		s.Listens = true
		s.Unaccepted = m.ReceiveQueue
	case netlink.TCP_ESTABLISHED, netlink.TCP_CLOSE_WAIT:
		info, found := tcpInfo(data[size:])
		if !found {
			return Socket{}, errMessage
		}
		if info.Data_segs_out == 0 {
			s.Silence = time.Duration(info.Last_data_sent) * time.Millisecond
		}
	}
	return s, nil
}

// tcpInfo finds struct tcp_info among attributes. Its length depends on the kernel.
func tcpInfo(attributes []byte) (info unix.TCPInfo, found bool) {
	for len(attributes) >= unix.SizeofRtAttr {
		length := int(binary.NativeEndian.Uint16(attributes))
		if length < unix.SizeofRtAttr || length > len(attributes) {
			break
		}
		if binary.NativeEndian.Uint16(attributes[2:]) == netlink.INET_DIAG_INFO {
			padded := make([]byte, binary.Size(info))
			copy(padded, attributes[unix.SizeofRtAttr:length])
			_, err := binary.Decode(padded, binary.NativeEndian, &info)
			return info, err == nil
		}
		aligned := (length + unix.RTA_ALIGNTO - 1) &^ (unix.RTA_ALIGNTO - 1)
		attributes = attributes[min(aligned, len(attributes)):]
	}
	return info, false
}
