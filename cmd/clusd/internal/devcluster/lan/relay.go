package lan

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// Each frame comes with a virtio_net_hdr. It lets a frame pass whose checksum or segmentation the
// kernel has left to the hardware.
const (
	offloadHeaderLen = 10
	maxFrameLen      = 128 << 10
)

// queueBytes limits the frames that wait on one socket.
const queueBytes = 4 << 20

// side holds the packet sockets of one interface.
type side struct{ ip, arp *packet.Conn }

// open opens the sockets. With destinations, the kernel keeps all other IP packets from them.
func (s *side) open(i *net.Interface, destinations []netip.Addr) (err error) {
	var filter []bpf.RawInstruction
	if destinations != nil {
		if filter, err = destinationFilter(destinations); err != nil {
			return err
		}
	}
	if s.ip, err = listen(i, unix.ETH_P_IP, filter); err == nil {
		s.arp, err = listen(i, unix.ETH_P_ARP, nil)
	}
	return err
}

func destinationFilter(addrs []netip.Addr) ([]bpf.RawInstruction, error) {
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: ipDestination, Size: net.IPv4len}}
	for _, addr := range addrs {
		program = append(program, bpf.JumpIf{Val: binary.BigEndian.Uint32(addr.AsSlice()), SkipFalse: 1}, bpf.RetConstant{Val: maxFrameLen})
	}
	return bpf.Assemble(append(program, bpf.RetConstant{}))
}

func listen(i *net.Interface, protocol int, filter []bpf.RawInstruction) (*packet.Conn, error) {
	conn, err := packet.Listen(i, packet.Raw, protocol, &packet.Config{Filter: filter})
	if err != nil {
		return nil, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	var set error
	err = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes) // the default is only slower
		set = unix.SetsockoptInt(int(fd), unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1)
	})
	if err = errors.Join(err, set); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// relay passes frames between the machine's adapter and the nodes' bridge.
type relay struct {
	translator   translator
	outer, inner side
	stopped      atomic.Bool
	wg           sync.WaitGroup
}

func newRelay(mac net.HardwareAddr, addrs []netip.Addr) *relay {
	return &relay{translator: translator{mac: mac, addrs: addrs, owners: map[netip.Addr][macLen]byte{}}}
}

// start begins to pass frames. Both sides must be open.
func (r *relay) start() {
	r.wg.Go(func() { r.pass(r.outer.ip, r.inner.ip, r.translator.inward) })
	r.wg.Go(func() { r.pass(r.outer.arp, r.inner.arp, r.translator.inward) })
	r.wg.Go(func() { r.pass(r.inner.ip, r.outer.ip, r.translator.outward) })
	r.wg.Go(func() { r.pass(r.inner.arp, r.outer.arp, r.translator.outward) })
}

// pass copies the frames that translate accepts, until the relay stops. Like a switch, it drops a
// frame after an error. A socket reports the loss of its link only once, and resumes with the link.
func (r *relay) pass(from, to *packet.Conn, translate func([]byte) bool) {
	buf := make([]byte, offloadHeaderLen+maxFrameLen)
	for !r.stopped.Load() {
		size, _, err := from.ReadFrom(buf)
		if err != nil || size < offloadHeaderLen {
			continue
		}
		if frame := buf[offloadHeaderLen:size]; translate(frame) {
			_, _ = to.WriteTo(buf[:size], &packet.Addr{HardwareAddr: frame[:macLen]})
		}
	}
}

// stop closes the sockets in parallel, because each waits for an RCU grace period.
func (r *relay) stop() {
	r.stopped.Store(true)
	for _, conn := range []*packet.Conn{r.outer.ip, r.outer.arp, r.inner.ip, r.inner.arp} {
		if conn != nil {
			r.wg.Go(func() { _ = conn.Close() }) // closing cannot lose sent frames
		}
	}
	r.wg.Wait()
}
