package nodes

import (
	"errors"
	"fmt"
)

// UseRouter gives the host a /32 address on the first interconnect, as Google Cloud does. The
// clients' namespace becomes its router, and the switch passes no frame between two such hosts.
// Plug restores the address, but not the switch.
func (h *Host) UseRouter() error {
	own, router := h.Address(0), ClientAddress(0)
	host := fmt.Sprintf("addr del %s dev eth0\naddr add %s/32 dev eth0\nroute add %s dev eth0\nroute add default via %[3]s\n", own, own.Addr(), router)
	return errors.Join(h.Command(host, "ip", "-batch", "-"), h.network.Do(func() error {
		return errors.Join(
			Command("", "bridge", "link", "set", "dev", fmt.Sprint("p0.", h.index), "isolated", "on"),
			Command("", "sysctl", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.send_redirects=0", "net.ipv4.conf.br0.send_redirects=0"),
		)
	}))
}
