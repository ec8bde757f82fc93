package suite

import (
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// This file covers the control codes for the DHCP lease of an IP Address.

const (
	renewLeaseCode   = "RESOURCE_IPADDRESS_RENEW_LEASE"
	releaseLeaseCode = "RESOURCE_IPADDRESS_RELEASE_LEASE"
)

func leaseCodeCases() []Case {
	return eachCase(alone, []Case{
		codeCase(renewLeaseCode, "a static address", spareStaticAddress),
		codeCase(releaseLeaseCode, "a static address", spareStaticAddress),
		codeCase(renewLeaseCode, "a leased address", func(t *T, c *code) {
			r := t.leasedAddress()
			t.wantAtDHCPServer("renewed", r, c)
			t.wantResState("the address", r, resOnline)
		}),
		codeCase(releaseLeaseCode, "a leased address", func(t *T, c *code) {
			r := t.leasedAddress()
			t.offline(r)
			t.wantAtDHCPServer("released", r, c)
		}),
	})
}

// spareStaticAddress checks that a code does no harm to an address without a lease.
func spareStaticAddress(t *T, c *code) {
	r := t.address(t.group())
	_, offline := t.control(r, c.number, nil, 0)
	_, online := t.control(t.online(r), c.number, nil, 0)
	if offline == nil || online == nil {
		t.Errorf("%s offline and %s online, although there is no lease", outcome(offline), outcome(online))
	}
	t.equal("the state", t.whereabouts(r).State, resOnline)
}

// leasedAddress returns an online IP Address that has a lease on the network of Target.Address.
func (t *T) leasedAddress() wire.HRes {
	target := &t.worker.run.target
	t.need(target.DHCP != nil, "a DHCP server")
	t.need(target.Address.Addr().Is4(), "an unused address")
	r := t.resOf(t.group(), ipAddressType)
	t.assign(r, setPrivate, proplist.One("EnableDhcp", proplist.SyntaxDWord, dword(1)),
		text("Network", t.networkOfPrefix(target.Address, "IPv4Addresses")))
	return t.online(r)
}

// wantAtDHCPServer sends a code, and waits until Target.DHCP confirms its effect.
func (t *T) wantAtDHCPServer(effect string, r wire.HRes, c *code) {
	server := t.worker.run.target.DHCP
	if err := server(t.ctx, "mark"); err != nil {
		t.Fatalf("mark the leases: %v", err)
	}
	t.outputOnce(r, c, nil)
	if err := server(t.ctx, effect); err != nil {
		t.Errorf("the DHCP server has no lease that was %s: %v", effect, err)
	}
}
