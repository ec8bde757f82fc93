package admin

import (
	"fmt"
	"net/netip"
	"slices"

	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/opnums/win32"
)

// This file turns a request to replace one copy of a replicated disk into a change of Devices.

// ReplaceDiskCopy gives up one copy of a replicated disk for a blank device on the same or another
// node. It does not wait for the resync. A device that holds the copy already only renames it.
func (s *Session) ReplaceDiskCopy(req drbd.ReplaceRequest) error {
	_, err := s.replaceDiskCopy(req)
	return err
}

// replaceDiskCopy implements control.ReplaceDiskCopy.
func (s *Session) replaceDiskCopy(req drbd.ReplaceRequest) (int, error) {
	s.ask("%s", describeReplacement(&req))
	d, err := s.editDisk(req.Name)
	if err != nil {
		return 0, err
	}
	was := d.was
	d.named = was.on(req.Node)
	if err = addReplacement(d.Change, was, &req); err != nil {
		return 0, err
	}
	switch err = d.prepare(); {
	case err != nil:
		return 0, err
	case d.was != was:
		return 0, d.errChangedMeanwhile()
	case !d.changesDevices():
		return 0, refusef(win32.ErrObjectAlreadyExists, "%s is a copy of %q already: see clusctl clone show %[2]s", req.With, req.Name)
	case d.renamed[d.named]:
		return drbd.CopyRenamed, s.Update(d.apply)
	}
	return drbd.CopyReplaced, s.Update(d.apply)
}

func describeReplacement(r *drbd.ReplaceRequest) string {
	return fmt.Sprintf("replace the copy of disk %s on %s with %s", r.Name, r.Node, r.With)
}

// addReplacement adds the properties that a request stands for.
func addReplacement(change *clones.Change, l diskLayout, req *drbd.ReplaceRequest) error {
	with, err := drbd.ParsePlacement(req.With)
	at := l.on(req.Node)
	switch {
	case err != nil:
		return refusef(win32.ErrInvalidParameter, "%v", err)
	case at < 0 && slices.ContainsFunc(l.copies[:], with.Same):
		return refusef(win32.ErrObjectAlreadyExists, "%s is a copy of %q already, and %q has none", with, req.Name, req.Node)
	case at < 0:
		return refusef(win32.ErrInvalidParameter, "%q has no copy on %q: name %s or %s", req.Name, req.Node, l.copies[0].Node, l.copies[1].Node)
	}
	l.copies[at] = with
	change.Properties = append(change.Properties, listProperty(drbd.PropDevices, l.devices()))
	if req.Address == "" {
		return nil
	}
	if !l.addresses[1-at].IsValid() {
		return refusef(win32.ErrInvalidParameter, "%q uses the addresses of its nodes: leave the address out, and set Addresses later", req.Name)
	}
	if l.addresses[at], err = netip.ParseAddr(req.Address); err != nil {
		return refusef(win32.ErrInvalidParameter, "%q is not an address such as 192.0.2.13", req.Address)
	}
	change.Properties = append(change.Properties, l.addressProperty())
	return nil
}
