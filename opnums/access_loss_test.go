package opnums

import (
	"errors"
	"testing"

	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const (
	everybodyFull   = "O:BAG:BAD:(A;;CCDC;;;WD)"
	everybodyReads  = "O:BAG:BAD:(A;;CC;;;WD)"
	everybodyBarred = "O:BAG:BAD:(D;;CCDC;;;WD)(A;;CCDC;;;BA)"
)

func TestHandlesFollowAccess(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	g := must[wire.CreateGroupOut](t, c, 42, wire.CreateGroupIn{GroupName: "Shop"}).Group
	k := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: uint32(sd.KeyAllAccess)}).Key
	const denied = win32.ErrAccessDenied
	for _, step := range []struct {
		sddl         string
		read, change win32.Status
	}{{everybodyReads, 0, denied}, {everybodyBarred, denied, denied}, {everybodyFull, 0, 0}} {
		s.setSecurity(t, step.sddl)
		wantStatus(t, step.sddl+": ID", must[wire.GetGroupIDOut](t, c, 47, wire.GetGroupIDIn{Group: g}).Status, step.read)
		wantStatus(t, step.sddl+": key", must[wire.QueryInfoKeyOut](t, c, 38, wire.QueryInfoKeyIn{Key: k}).Status, step.read)
		name := wire.GroupControlIn{Group: g, ControlCode: 0x03000029, OutBufferSize: 64}
		wantStatus(t, step.sddl+": control", must[wire.GroupControlOut](t, c, 77, name).Status, step.read)
		rename := wire.SetGroupNameIn{Group: g, GroupName: "Store"}
		wantStatus(t, step.sddl+": rename", must[wire.SetGroupNameOut](t, c, 46, rename).Status, step.change)
	}
}

// A call that was admitted and waits gets no event once its caller is blocked or has no account.
func TestWaitingCallEndsWithAccess(t *testing.T) {
	t.Parallel()
	for _, loss := range []string{"account", "access"} {
		s := newServer(t)
		s.setSecurity(t, everybodyFull)
		id := nobody()
		c := s.client(id)
		port := must[wire.CreateNotifyOut](t, c, 55, wire.CreateNotifyIn{}).Notify
		cluster := must[wire.OpenClusterOut](t, c, 0, wire.OpenClusterIn{}).Cluster
		add := wire.AddNotifyClusterIn{Notify: port, Cluster: cluster, Filter: uint32(notify.ChangeGroupAdded)}
		wantStatus(t, "filter", must[wire.AddNotifyClusterOut](t, c, 57, add).Status, 0)
		must[wire.CreateGroupOut](t, s.client(administrator()), 42, wire.CreateGroupIn{GroupName: "Shop"})
		id.Ended = func() error { // only the wait calls it, after the call was admitted
			if loss == "account" {
				return errors.New("disabled")
			}
			s.setSecurity(t, everybodyBarred)
			return nil
		}
		out, err := invoke[wire.GetNotifyIn, wire.GetNotifyOut](c, 65, wire.GetNotifyIn{Notify: port})
		if loss == "account" {
			wantFault(t, loss, err, msrpc.FaultSecPackage)
		} else if err != nil || win32.Status(out.Status) != win32.ErrAccessDenied || out.Name != "" {
			t.Errorf("%s: got %+v, %v", loss, out, err)
		}
	}
}
