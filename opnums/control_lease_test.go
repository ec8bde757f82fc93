package opnums

import (
	"testing"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// A node without an address must not release the lease that another node uses.
func TestReleaseLease(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	for _, l := range []*liveServer{w.live, w.other} {
		l.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return nil, 0 })
	}
	release := func(r wire.HRes, at wire.HNode) uint32 {
		return must[wire.NodeResourceControlOut](t, w.client, 72, wire.NodeResourceControlIn{Resource: r, Node: at, ControlCode: 0x014001c2}).Status
	}
	ip := w.makeResource(t, w.group(), "ip", "IP Address")
	wantStatus(t, "offline", release(ip, w.node), 0)
	w.online(ip)
	wantStatus(t, "online elsewhere", release(ip, w.down), win32.ErrInvalidState)
	wantStatus(t, "online here", release(ip, w.node), 0)
	starting := w.hold(w.makeResource(t, w.group(), "starting", "IP Address"), resmon.Online)
	w.begin(starting)
	wantStatus(t, "starting", release(starting, w.node), win32.ErrInvalidState)
}
