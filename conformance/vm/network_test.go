//go:build long

package vm

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"clusd/internal/api/drbd"
)

// portQueueLen is how many frames wait for a guest that does not read. Later ones are dropped.
const portQueueLen = 1024

const narrowFrameSize = 1000

// network is an Ethernet switch between the guests. It has no uplink.
type network struct {
	mu    sync.Mutex // guards the fields below
	ports map[[6]byte]*port
}

// port is the cable of one guest.
type port struct {
	unplugged atomic.Bool
	narrow    atomic.Bool                // it drops the frames of replication above narrowFrameSize, as a wrong MTU does
	cuts      [trafficKinds]atomic.Int32 // how many faults drop each kind of traffic
	out       chan []byte
}

// traffic is a kind of frames. Cutting one kind is like cutting a network of its own.
type traffic int

const (
	otherTraffic traffic = iota // ARP, and all that uses the address of a group
	replicationTraffic
	clusterTraffic // all else between the guests' own addresses
	trafficKinds
)

// classify returns the kind of an Ethernet frame. No guest sends IP options.
func classify(frame []byte) traffic {
	const (
		etherType, protocol, sourceHost, destinationHost, sourcePort, destinationPort, end = 12, 23, 29, 33, 34, 36, 38 // offsets

		firstGroupHost = 80 // groups have the addresses from 192.0.2.80
	)
	word := func(offset int) uint16 { return binary.BigEndian.Uint16(frame[offset:]) }
	switch {
	case len(frame) < end || word(etherType) != syscall.ETH_P_IP || max(frame[sourceHost], frame[destinationHost]) >= firstGroupHost:
		return otherTraffic
	case frame[protocol] == syscall.IPPROTO_TCP && (word(sourcePort) == drbd.FirstPort || word(destinationPort) == drbd.FirstPort):
		return replicationTraffic
	}
	return clusterTraffic
}

func (p *port) drops(kind traffic) bool { return p.unplugged.Load() || p.cuts[kind].Load() > 0 }

func (p *port) dropsFrame(frame []byte) bool {
	kind := classify(frame)
	return p.drops(kind) || kind == replicationTraffic && len(frame) > narrowFrameSize && p.narrow.Load()
}

// cut drops some kinds of traffic in both directions, until the result is called.
func (p *port) cut(kinds ...traffic) (reconnect func()) {
	add := func(n int32) {
		for _, kind := range kinds {
			p.cuts[kind].Add(n)
		}
	}
	add(1)
	return func() { add(-1) }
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
	frame := packet[4:]
	if from.dropsFrame(frame) || len(packet) < 10 {
		return
	}
	destination := [6]byte(frame)
	n.mu.Lock()
	defer n.mu.Unlock()
	_, known := n.ports[destination] // multicast and frames for a guest's own guest go to all ports
	for mac, p := range n.ports {
		if p == from || p.dropsFrame(frame) || known && mac != destination {
			continue
		}
		select {
		case p.out <- packet:
		default:
		}
	}
}
