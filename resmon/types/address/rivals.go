package address

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"clusd/internal/api/control"
	"clusd/internal/api/rivals"
)

// TypeControl implements control.SurveyAddresses. It changes nothing.
func (addressType) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	const invalidFunction, invalidParameter = 1, 87
	if code != control.SurveyAddresses {
		return nil, invalidFunction
	}
	var request rivals.Request
	if json.Unmarshal(in, &request) != nil {
		return nil, invalidParameter
	}
	list, err := findRivals(ctx, request)
	survey := rivals.Survey{Rivals: list}
	if err != nil {
		survey.Problem = err.Error()
	}
	out, _ := json.Marshal(survey) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

// findRivals returns the machines that would keep IP Address resources from starting. For an
// address that this node lacks, it returns only likely proxies, because any other answer may be
// that of the owner.
func findRivals(ctx context.Context, resources rivals.Request) (list []rivals.Rival, err error) {
	all, err := addresses(nil, netlink.FAMILY_V4)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	type place struct {
		subnet netip.Prefix
		index  int
	}
	byPlace := map[place][]netip.Addr{}
	for ip := range resources {
		if subnet, index := subnetOf(all, ip); subnet.IsValid() {
			byPlace[place{subnet, index}] = append(byPlace[place{subnet, index}], ip)
		}
	}
	for at, ips := range byPlace {
		adapter, failed := netlink.LinkByIndex(at.index)
		if failed != nil {
			continue // it has just been removed
		}
		l, failed := connected(adapter.Attrs().Name)
		if failed != nil || l.mac == nil {
			continue // it has no neighbours
		}
		samples := sample(at.subnet, ips)
		found, failed := l.survey(ctx, slices.Concat(ips, samples))
		if failed != nil {
			return nil, failed
		}
		for _, ip := range ips {
			held := slices.ContainsFunc(all, func(a netlink.Addr) bool { return a.IP.Equal(ip.AsSlice()) })
			ignored := proxiesOf(resources[ip].IgnoreARPFrom, resources[ip].ProbePort)
			for _, r := range found.rivals(ip, ignored, samples) {
				if held || r.Proxy {
					list = append(list, r)
				}
			}
		}
	}
	list = slices.DeleteFunc(list, func(r rivals.Rival) bool { return isOwnAdapter(r.MAC) })
	slices.SortFunc(list, func(a, b rivals.Rival) int { return a.Address.Compare(b.Address) })
	return list, nil
}

// isOwnAdapter reports whether a hardware address is this machine's. Linux answers for an address
// on each adapter that is on the same link.
func isOwnAdapter(mac string) bool {
	all, _ := net.Interfaces() // without them, the machine is reported
	return slices.ContainsFunc(all, func(i net.Interface) bool { return i.HardwareAddr.String() == mac })
}

func (a answers) rivals(ip netip.Addr, ignored proxies, samples []netip.Addr) (list []rivals.Rival) {
	for _, mac := range a[ip] {
		if !ignored.has(mac) {
			list = append(list, rivals.Rival{Address: ip, MAC: mac, Proxy: a.isProxy(mac, samples)})
		}
	}
	return list
}
