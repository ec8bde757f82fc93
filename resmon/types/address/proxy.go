package address

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/packet"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// This file deals with machines that answer ARP for addresses that they do not have. No probe
// proves that: a router that answers for a whole subnet also has addresses of its own there. So a
// likely proxy is only named, and the administrator decides.

// anyProxy is the value of IgnoreARPFrom that matches every machine.
const anyProxy = "any"

// proxies holds the hardware addresses whose answers prove no duplicate, or anyProxy.
type proxies []string

func (p proxies) has(mac string) bool {
	return slices.Contains(p, anyProxy) || slices.Contains(p, mac)
}

// parseProxies reads the property IgnoreARPFrom.
func parseProxies(text string) (list proxies, err error) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(strings.ToLower(text), ",", " ")) {
		if word != anyProxy {
			mac, invalid := net.ParseMAC(word)
			if invalid != nil || len(mac) != len(broadcast) {
				return nil, fmt.Errorf("property IgnoreARPFrom: %q is neither a hardware address such as 00:00:5e:00:53:01 nor %q", word, anyProxy)
			}
			word = mac.String()
		}
		list = append(list, word)
	}
	return list, nil
}

// A machine seems to be a proxy if it answers for proxyAnswers of sampleSize random addresses.
const (
	sampleSize   = 4
	proxyAnswers = 3
)

// sample returns random addresses of a subnet other than the given ones. A small subnet has fewer.
func sample(subnet netip.Prefix, except []netip.Addr) (list []netip.Addr) {
	const tries = 16 * sampleSize
	for try := 0; try < tries && len(list) < sampleSize; try++ {
		b := subnet.Masked().Addr().As4()
		for i := subnet.Bits(); i < 32; i++ {
			b[i/8] |= byte(rand.N(2)) << (7 - i%8) //nolint:gosec // no secret
		}
		ip := netip.AddrFrom4(b)
		if inside(ip, subnet.Bits()) == nil && !slices.Contains(except, ip) && !slices.Contains(list, ip) {
			list = append(list, ip)
		}
	}
	return list
}

// answers holds the hardware addresses that have answered for each IP address.
type answers map[netip.Addr][]string

// isProxy reports whether a machine has answered for most of a sample.
func (a answers) isProxy(mac string, samples []netip.Addr) bool {
	count := 0
	for _, ip := range samples {
		if slices.Contains(a[ip], mac) {
			count++
		}
	}
	return count >= proxyAnswers
}

// survey probes for several IPv4 addresses at once, and collects all answers.
func (l *link) survey(ctx context.Context, ips []netip.Addr) (answers, error) {
	conn, err := packet.Listen(&net.Interface{Index: l.index}, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		return nil, fmt.Errorf("listen to ARP on %s: %w", l.name, err)
	}
	defer closeInBackground(conn)
	found := answers{}
	for round := 0; round < probeCount && ctx.Err() == nil; round++ {
		for _, ip := range ips {
			if err = l.sendARP(conn, arp.OperationRequest, netip.IPv4Unspecified(), ip); err != nil {
				return nil, err
			}
		}
		if err = l.collect(conn, ips, found); err != nil {
			return nil, fmt.Errorf("listen to ARP on %s: %w", l.name, err)
		}
	}
	return found, context.Cause(ctx)
}

// collect adds the answers that arrive until the next probe is due.
func (l *link) collect(conn *packet.Conn, ips []netip.Addr, found answers) error {
	if err := conn.SetReadDeadline(time.Now().Add(probeEvery)); err != nil {
		return err
	}
	for frame := make([]byte, 128); ; {
		n, _, err := conn.ReadFrom(frame)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return err
		}
		p := parseARP(frame[:n])
		mac := p.SenderHardwareAddr.String()
		isNew := mac != l.mac.String() && !slices.Contains(found[p.SenderIP], mac)
		if isNew && slices.Contains(ips, p.SenderIP) {
			found[p.SenderIP] = append(found[p.SenderIP], mac)
		}
	}
}

// subnetOf returns the narrowest IPv4 subnet of this node that contains an address, and the index
// of its interface. That is the address alone if only a resource's /32 contains it.
func subnetOf(all []netlink.Addr, ip netip.Addr) (subnet netip.Prefix, index int) {
	for _, a := range all {
		own, _ := netip.AddrFromSlice(a.IP)
		bits, _ := a.Mask.Size()
		p := netip.PrefixFrom(own.Unmap(), bits).Masked()
		haveNone := !subnet.IsValid() || subnet.IsSingleIP()
		narrower := !p.IsSingleIP() && bits > subnet.Bits()
		if p.Contains(ip) && (haveNone || narrower) {
			subnet, index = p, a.LinkIndex
		}
	}
	return subnet, index
}

// explainHolder says what to do about a machine that keeps answering for an IPv4 address.
func (l *link) explainHolder(ctx context.Context, w wanted) string {
	all, _ := addresses(nil, netlink.FAMILY_V4) // without them there is no sample
	var samples []netip.Addr
	if subnet, _ := subnetOf(all, w.addr()); subnet.IsValid() {
		samples = sample(subnet, []netip.Addr{w.addr()})
	}
	found, _ := l.survey(ctx, append(samples, w.addr())) // the general advice holds without it
	for _, mac := range found[w.addr()] {
		if !w.proxies.has(mac) && found.isProxy(mac, samples) {
			return fmt.Sprintf("; %s also answers for random addresses, so it seems to be an ARP proxy: turn that off, or set IgnoreARPFrom=%[1]s", mac)
		}
	}
	return "; if that is only an ARP proxy, set IgnoreARPFrom to its hardware address"
}
