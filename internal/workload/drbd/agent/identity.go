package agent

import (
	"slices"
	"strings"
	"time"

	"clusd/internal/api/disks"
	"clusd/internal/api/drbd"
	"clusd/internal/workload/drbd/rule"
)

// This file decides whether a device is this copy's own, and whether the copy belongs to the other.

const maxZeroCheckDelay = time.Hour

// identity is what the supervisor knows of whose its backing device is.
type identity struct {
	unclaimed bool // the device looks blank, and must not be overwritten
	zeroCheck task
	checked   string // the number of the device that zeroCheck reads

	stampedDevices string // as the last inspection has found them
}

// identify follows an inspection. A device that merely looks blank may be foreign data under a name
// that has changed hands, so the rule sees it as foreign.
func (s *supervisor) identify() {
	d, b := &s.disk, &s.facts.Backing
	d.stampedDevices = b.Devices
	d.unclaimed = b.Content == rule.Blank && !b.Marked && !s.record.Copies[s.facts.Self].IsGiven(s.placement())
	number := s.run.deviceNumber(d.Path)
	if !d.unclaimed || number != d.checked {
		d.zeroCheck.reset()
	}
	d.checked = number
	if d.unclaimed && disks.CheckName(d.Path, "") == nil {
		d.zeroCheck.advance(s.run, maxZeroCheckDelay, d.CheckZero)
		d.unclaimed = !d.zeroCheck.done
	}
	if d.unclaimed {
		b.Content = rule.Foreign
	}
}

func (s *supervisor) placement() drbd.Placement {
	return drbd.Placement{Node: s.config.node, Device: s.disk.Path}
}

// noteClaimedDevice ends the permission to overwrite a device, once that has its stamp.
func (s *supervisor) noteClaimedDevice(r *rule.Record) {
	if own := &r.Copies[s.facts.Self]; s.size > 0 && own.IsGiven(s.placement()) {
		own.Given = ""
	}
}

// movesToOtherDevice reports whether the configuration names another device than the attached one.
func (s *supervisor) movesToOtherDevice() bool {
	attached, configured := s.claim.Layout, s.config.layout
	attached.Size = configured.Size
	if attached.Path != configured.Path {
		if number := s.run.deviceNumber(attached.Path); number != "" && number == s.run.deviceNumber(configured.Path) {
			attached.Path = configured.Path
		}
	}
	return attached != configured
}

// devicePath returns the name of the backing device for a report.
func (s *supervisor) devicePath() string {
	if s.claim != nil && !s.movesToOtherDevice() {
		return s.config.layout.Path
	}
	return s.disk.Path
}

func (s *supervisor) lacksRecord() bool {
	return s.record.Copies[s.facts.Self].Standing == rule.Unknown
}

// devicesToStamp returns the lines of Devices. Until the copies are compared, the stamp keeps its own.
func (s *supervisor) devicesToStamp() string {
	if s.lacksRecord() {
		return s.disk.stampedDevices
	}
	return s.config.devices[0].String() + "\n" + s.config.devices[1].String()
}

// stampedDevices returns the valid value of Devices in the stamp of a copy without a record, or nil.
func (s *supervisor) stampedDevices() []string {
	list := strings.Split(s.disk.stampedDevices, "\n")
	if _, invalid := drbd.ParseDevices(list); invalid != nil || !s.lacksRecord() {
		return nil
	}
	return list
}

// laterDevices returns the Devices of the stamp if the copy has had another peer than the configured
// one. The configuration may then be an old backup's, and that peer may have later writes. If both
// stamps agree, the devices have only got other names.
func (s *supervisor) laterDevices() []string {
	list := s.stampedDevices()
	if list == nil || s.claim != nil || s.facts.Named || drbd.SameDevices(list, s.peer.StampedDevices) {
		return nil
	}
	stamped, _ := drbd.ParseDevices(list) // stampedDevices has checked it
	for _, p := range s.config.devices {
		if strings.EqualFold(p.Node, s.config.peer) && slices.ContainsFunc(stamped[:], p.Same) {
			return nil
		}
	}
	return list
}

func (s *supervisor) describeIdentity(r *drbd.Report) {
	d := &s.disk
	r.StampedDevices, r.LaterDevices = s.stampedDevices(), s.laterDevices()
	r.Unclaimed = d.unclaimed && s.claim == nil && d.unreadable == nil
	switch {
	case r.LaterDevices != nil:
		r.State, r.Connecting = drbd.Waiting, false
		r.Detail = "it has last run with the Devices " + strings.Join(r.LaterDevices, " and ") + ", which may have later writes"
	case r.Unclaimed && d.zeroCheck.running != nil && d.zeroCheck.err == nil:
		r.State, r.Detail = drbd.Waiting, d.Path+" lacks this copy's stamp, and is being read to make sure that it is empty"
	case r.Unclaimed:
		r.Detail = d.Path + " lacks this copy's stamp and may hold other data, which clusd does not overwrite"
	}
}
