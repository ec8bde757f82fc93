package sockets

import (
	"encoding/binary"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
)

func FuzzParseSocket(f *testing.F) {
	for _, state := range []uint8{netlink.TCP_LISTEN, netlink.TCP_ESTABLISHED} {
		message, _ := binary.Append(nil, binary.NativeEndian, diagMessage{State: state, ReceiveQueue: 1})
		f.Add(message)
		f.Add(append(message, nl.NewRtAttr(netlink.INET_DIAG_INFO, make([]byte, 101)).Serialize()...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		s, err := parseSocket(data)
		if err == nil && (!s.Local.IsValid() || s.Unaccepted > 0 && !s.Listens) {
			t.Errorf("%+v", s)
		}
	})
}
