package guestlab

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// output is one byte from the serial port of a guest.
type output struct {
	at    time.Time // when QEMU sent it, by the kernel's time stamp
	node  string
	port  int // QEMU's UDP port, which tells the copies on one node apart
	value byte
}

// serial receives the serial port of a guest on all hypervisors. The kernel queues the datagrams, so
// a slow test loses none, and their order is exact.
type serial struct {
	sockets map[string]int // by node
	last    output         // the newest byte that read has returned
	early   []output       // received, but newer than the last read
}

// queueBytes holds more than an hour of a guest's output. A byte takes about 1 KiB there.
const queueBytes = 512 << 20

func listen(tb testing.TB, hypervisors []*Hypervisor, port int) *serial {
	tb.Helper()
	s := &serial{sockets: map[string]int{}}
	for _, h := range hypervisors {
		must(tb, h.host.Do(func() error {
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			s.sockets[h.Name] = fd
			h.serialSockets = append(h.serialSockets, fd)
			return errors.Join(
				unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes),
				unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS_NEW, 1),
				unix.Bind(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}),
			)
		}))
	}
	return s
}

// read returns the bytes that were sent since the last call, in order.
func (s *serial) read() ([]output, error) {
	// A later byte may follow one that arrives at a socket which was already read.
	limit := time.Now()
	for node, fd := range s.sockets {
		if err := s.drain(node, fd); err != nil {
			return nil, fmt.Errorf("read the serial port on %s: %w", node, err)
		}
	}
	slices.SortStableFunc(s.early, func(a, b output) int { return a.at.Compare(b.at) })
	count, _ := slices.BinarySearchFunc(s.early, limit, func(o output, t time.Time) int { return o.at.Compare(t) })
	list := s.early[:count]
	if count > 0 {
		s.last = list[count-1]
	}
	s.early = slices.Clone(s.early[count:])
	return list, nil
}

func (s *serial) drain(node string, fd int) error {
	data, control := make([]byte, 64), make([]byte, 64)
	for {
		size, controlSize, _, from, err := unix.Recvmsg(fd, data, control, 0)
		if errors.Is(err, unix.EAGAIN) {
			return nil
		}
		if err != nil {
			return err
		}
		_, stamp, _, err := unix.ParseOneSocketControlMessage(control[:controlSize])
		if err != nil {
			return err
		}
		at := time.Unix(int64(binary.NativeEndian.Uint64(stamp)), int64(binary.NativeEndian.Uint64(stamp[8:])))
		for _, value := range data[:size] {
			s.early = append(s.early, output{at, node, from.(*unix.SockaddrInet4).Port, value})
		}
	}
}

// answer sends a byte to the copy that has sent the last one.
func (s *serial) answer(value byte) error {
	return unix.Sendto(s.sockets[s.last.node], []byte{value}, 0, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: s.last.port})
}
