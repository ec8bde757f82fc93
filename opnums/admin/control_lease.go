package admin

import (
	"clusd/failover"
	"clusd/opnums/win32"
)

// releaseLease implements RESOURCE_IPADDRESS_RELEASE_LEASE. A node without the address releases the
// last lease, so it is asked only while no node can have the address.
func releaseLease() controlRow {
	row := handledByType(networkType)
	chooseHost := row.run
	row.run = func(x *controlOp) ([]byte, error) {
		if _, err := chooseHost(x); err != nil {
			return nil, err
		}
		live, err := x.liveResource(x.tx, x.entry)
		if err != nil || x.mustBeStopped(x.tx, x.entry) == nil {
			return nil, err
		}
		if live.State != failover.ResourceOnline || live.At == nil || live.At.Node != x.host {
			return nil, refusef(win32.ErrInvalidState, "resource %q is starting, stopping or on another node: take it offline first", x.name)
		}
		return nil, nil
	}
	return row
}
