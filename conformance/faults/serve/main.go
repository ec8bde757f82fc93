// Command serve answers each byte on a TCP port with its process ID. It first announces its address
// with gratuitous ARP, because neighbours may have cached the previous owner. The failover tests
// run it as a resource.
package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// serve DEVICE ADDRESS:PORT
func main() {
	fmt.Fprintln(os.Stderr, run(os.Args[1], os.Args[2]))
	os.Exit(1)
}

// run serves until that fails.
func run(device, at string) error {
	addr, err := netip.ParseAddrPort(at)
	if err != nil {
		return err
	}
	l, err := net.Listen("tcp4", at)
	if err != nil {
		return err
	}
	if err = announce(device, addr.Addr()); err != nil {
		return err
	}
	go func() {
		for range 20 { // a neighbour ignores a second change within a second
			time.Sleep(100 * time.Millisecond)
			_ = announce(device, addr.Addr()) // the first announcement succeeded
		}
	}()
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go answer(c)
	}
}

func answer(c net.Conn) {
	defer c.Close()
	var request [1]byte
	for {
		if _, err := c.Read(request[:]); err != nil {
			return
		}
		if _, err := fmt.Fprintf(c, "%d\n", os.Getpid()); err != nil {
			return
		}
	}
}

// announce sends a gratuitous ARP request ([RFC 5227] section 3).
func announce(device string, addr netip.Addr) error {
	link, err := net.InterfaceByName(device)
	if err != nil {
		return err
	}
	const arp = 0x0806
	proto := int(binary.BigEndian.Uint16([]byte{arp & 0xff, arp >> 8})) // in network order
	s, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, proto)
	if err != nil {
		return err
	}
	ip := addr.As4()
	packet := []byte{0, 1, 8, 0, 6, 4, 0, 1} // Ethernet, IPv4, request
	packet = append(append(packet, link.HardwareAddr...), ip[:]...)
	packet = append(append(packet, 0, 0, 0, 0, 0, 0), ip[:]...)
	to := unix.SockaddrLinklayer{Protocol: uint16(proto), Ifindex: link.Index, Halen: 6, Addr: [8]byte{255, 255, 255, 255, 255, 255}}
	return errors.Join(unix.Sendto(s, packet, 0, &to), unix.Close(s))
}
