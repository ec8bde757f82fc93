package devcluster

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
)

// The standard ports.
const (
	epmPort     = 135
	gossipPort  = 3343
	peerPort    = 3344
	metricsPort = 3345
	rpcPort     = 3346
	consolePort = 3347
	helloPort   = 3348
)

// avoidUsedPorts replaces each standard port that is in use on the address of any node. It stays
// below the ephemeral ports, which any connection may take while a node is down.
func (d *Cluster) avoidUsedPorts(first netip.Addr) {
	const step, limit = 10, 10000
	d.moved = map[uint16]uint16{}
	for _, standard := range []uint16{gossipPort, peerPort, metricsPort, rpcPort, consolePort, helloPort} {
		for port := standard; port < limit && d.inUse(first, port); port += step {
			d.moved[standard] = port + step
		}
	}
	if d.inUse(first, epmPort) {
		d.moved[epmPort] = 0
	}
}

// inUse reports whether a port is in use on the address of any node.
func (d *Cluster) inUse(addr netip.Addr, port uint16) bool {
	for range d.Nodes {
		if errors.Is(tryPort(addr, port), syscall.EADDRINUSE) {
			return true
		}
		addr = addr.Next()
	}
	return false
}

// tryPort opens and closes a port for TCP and UDP.
func tryPort(addr netip.Addr, port uint16) error {
	at := netip.AddrPortFrom(addr, port).String()
	tcp, err := net.Listen("tcp", at)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", at)
	if err != nil {
		return err
	}
	return udp.Close()
}

// port returns a standard port or its replacement.
func (d *Cluster) port(standard uint16) uint16 {
	if port, ok := d.moved[standard]; ok {
		return port
	}
	return standard
}

// portLine returns the line of clusd.yaml for a port that was replaced, and otherwise "".
func (d *Cluster) portLine(key string, standard uint16) string {
	if d.port(standard) == standard {
		return ""
	}
	return fmt.Sprintf("  %s: %d\n", key, d.port(standard))
}

// mapperPort returns the port of the endpoint mapper. It is 0 (any) if this process may not bind 135.
func (d *Cluster) mapperPort(addr netip.Addr) uint16 {
	if errors.Is(tryPort(addr, epmPort), syscall.EACCES) {
		return 0
	}
	return d.port(epmPort)
}
