//go:build long

package vm

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
)

// portQueueLen is how many frames wait for a guest that does not read. Later ones are dropped.
const portQueueLen = 1024

// network is an Ethernet switch between the guests. It has no uplink.
type network struct {
	mu    sync.Mutex // guards the fields below
	ports map[[6]byte]*port
}

// port is the cable of one guest.
type port struct {
	unplugged atomic.Bool
	out       chan []byte
}

// connect switches the frames of QEMU's stream backend until conn is closed.
func (n *network) connect(conn net.Conn, mac [6]byte) *port {
	p := &port{out: make(chan []byte, portQueueLen)}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports[mac] = p
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		for r := bufio.NewReader(conn); ; {
			length, err := r.Peek(4)
			if err != nil {
				return
			}
			packet := make([]byte, 4+binary.BigEndian.Uint32(length))
			if _, err = io.ReadFull(r, packet); err != nil {
				return
			}
			n.forward(p, packet)
		}
	}()
	go func() {
		for {
			select {
			case packet := <-p.out:
				conn.Write(packet) // the reader notices a broken connection
			case <-closed:
				return
			}
		}
	}()
	return p
}

// forward queues a packet, which is a frame behind its length, for its destinations.
func (n *network) forward(from *port, packet []byte) {
	if from.unplugged.Load() || len(packet) < 10 {
		return
	}
	destination := [6]byte(packet[4:])
	multicast := destination[0]&1 != 0
	n.mu.Lock()
	defer n.mu.Unlock()
	for mac, p := range n.ports {
		if p == from || p.unplugged.Load() || !multicast && mac != destination {
			continue
		}
		select {
		case p.out <- packet:
		default:
		}
	}
}
