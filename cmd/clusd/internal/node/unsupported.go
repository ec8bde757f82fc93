package node

import (
	"fmt"
	"net"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// unsupported counts the RPC requests that clusd does not implement, for clusd windows-report. It
// is an msrpc.Observer.
type unsupported struct{ log *refusal.Log }

func (u unsupported) LoggedOn(from net.Addr, id *auth.Identity) {
	u.log.SetClient(refusal.Host(from), id.ClientVersion)
}

func (u unsupported) UnknownInterface(from net.Addr, iface msrpc.SyntaxID) {
	u.log.Add(refusal.Interface, fmt.Sprintf("%s v%d.%d", iface.ID.String(), iface.Major, iface.Minor), refusal.Host(from))
}

func (u unsupported) UnknownOpnum(from net.Addr, iface *msrpc.Interface, opnum uint16) {
	u.log.Add(refusal.Opnum, fmt.Sprintf("%s v%d %d", iface.Name, iface.Major, opnum), refusal.Host(from))
}

// clusAPI counts a ClusAPI method that clusd refused. control is 0 unless the method takes a
// control code.
func (u unsupported) clusAPI(from net.Addr, method string, control uint32) {
	if control == 0 {
		u.log.Add(refusal.Opnum, "clusapi "+method, refusal.Host(from))
		return
	}
	u.log.Add(refusal.Control, fmt.Sprintf("%s 0x%08x", method, control), refusal.Host(from))
}
