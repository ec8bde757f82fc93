package drbddev

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/internal/api/drbd"
	"clusd/internal/host/blockdev"
)

// Survey says whether this machine can keep a copy.
func Survey(ctx context.Context, r drbd.SurveyRequest) drbd.Survey {
	var s drbd.Survey
	err := Prepare(ctx)
	if err == nil {
		err = surveyConfiguration(ctx, r.Adopt, &s)
	}
	if s.Adopted != nil {
		r.Device = cmp.Or(r.Device, s.Adopted.Device)
	}
	if r.Device != "" {
		err = errors.Join(err, surveyDevice(ctx, r, &s))
	}
	if address, invalid := netip.ParseAddr(r.Address); invalid == nil && !isOwnAddress(address) {
		err = errors.Join(err, fmt.Errorf("it does not have the address %s", address))
	}
	if kind, invalid := drbd.ParseFileSystem(r.FileSystem); invalid == nil && kind != drbd.NoFileSystem && r.Adopt == "" {
		_, missing := findProgram("mkfs." + kind)
		err = errors.Join(err, missing)
	}
	if err = errors.Join(err, surveyKernel(&s)); err != nil {
		s.Faults = strings.Split(err.Error(), "\n")
	}
	return s
}

func isOwnAddress(address netip.Addr) bool {
	all, _ := net.InterfaceAddrs() // on failure, no address is known
	return slices.ContainsFunc(all, func(a net.Addr) bool { return strings.HasPrefix(a.String(), address.String()+"/") })
}

// surveyConfiguration notes what DRBD's configuration reserves, and finds the resource to adopt.
func surveyConfiguration(ctx context.Context, adopt string, s *drbd.Survey) error {
	resources, err := readConfiguration(ctx)
	if adopt == "" {
		err = nil // a new disk needs no configuration
	}
	for _, r := range resources {
		switch h := r.ownHost(isOwnAddress); {
		case h == nil:
		case r.Name == adopt:
			if s.Adopted, err = r.adopt(h); err != nil {
				return fmt.Errorf("the DRBD resource %s cannot be adopted: %w", adopt, err)
			}
		default:
			s.Ports = append(s.Ports, h.Address.Port)
			for _, v := range h.Volumes {
				s.Minors = append(s.Minors, v.Device.Minor)
			}
		}
	}
	if s.Adopted == nil {
		return err
	}
	status, _, err := ReadStatus(s.Adopted.Minor)
	s.Adopted.Up = status.Exists
	for _, unit := range []string{"drbd.service", "drbd@" + adopt + ".target"} {
		if state, _ := run(ctx, nil, "systemctl", "is-enabled", unit); strings.HasPrefix(state, "enabled") {
			return fmt.Errorf("%s would start the resource at boot, beside clusd: run systemctl disable %[1]s", unit)
		}
	}
	return err
}

// surveyKernel notes the ports and minor numbers that are in use. A connected DRBD does not listen,
// so connections count too.
func surveyKernel(s *drbd.Survey) error {
	const timeWait = 6 // TCP_TIME_WAIT
	up := s.Adopted != nil && s.Adopted.Up
	sockets, err := netlink.SocketDiagTCP(unix.AF_INET)
	more, _ := netlink.SocketDiagTCP(unix.AF_INET6) // IPv6 may be turned off
	for _, socket := range append(sockets, more...) {
		if port := uint32(socket.ID.SourcePort); socket.State != timeWait && (!up || port != s.Adopted.Port) {
			s.Ports = append(s.Ports, port)
		}
	}
	slices.Sort(s.Ports)
	s.Ports = slices.Compact(s.Ports)
	devices, _ := filepath.Glob("/sys/block/drbd*") // only a bad pattern is an error
	for _, device := range devices {
		var minor uint32
		if _, invalid := fmt.Sscanf(device, "/sys/block/drbd%d", &minor); invalid == nil && (!up || minor != s.Adopted.Minor) {
			s.Minors = append(s.Minors, minor)
		}
	}
	if err != nil {
		return fmt.Errorf("list the ports in use: %w", err)
	}
	return nil
}

func surveyDevice(ctx context.Context, r drbd.SurveyRequest, s *drbd.Survey) error {
	dir := blockdev.SysfsDir(r.Device)
	s.WWID, s.SectorSize = describeDisk(dir)
	mode := os.O_RDONLY | os.O_EXCL
	if r.Copy != nil || s.Adopted != nil && s.Adopted.Up {
		mode = os.O_RDONLY
	}
	d, err := openRaw(r.Device, mode)
	if err != nil {
		return err
	}
	defer d.release()
	if blockdev.Attribute(dir, "ro") == "1" {
		return fmt.Errorf("%s is read-only", r.Device)
	}
	if r.Copy != nil {
		return surveyCopy(d, r.Copy, s)
	}
	if r.Adopt != "" {
		if d.super == nil || d.super.dataSize == 0 {
			return fmt.Errorf("%s has no data with internal metadata of DRBD 8.4, so there is nothing to adopt", r.Device)
		}
		s.Size = d.super.dataSize
		return nil
	}
	s.Size = capacity(d.size, nil) - blockSize
	data, err := d.describeData(ctx)
	if data == "" {
		return err
	}
	remedy, erase := "name an empty device", fmt.Sprintf("wipefs -a %s && blkdiscard -fz -l 1M %[1]s", r.Device)
	if d.super != nil { // wipefs does not always find it
		remedy, erase = "adopt it as a new disk", fmt.Sprintf("%s && blkdiscard -fz -o %d %s", erase, s.Size, r.Device)
	}
	return fmt.Errorf("%s has data (%s): %s, or erase it with %s", r.Device, data, remedy, erase)
}

// surveyCopy measures a device that may be in use, and looks for the stamp of a copy.
func surveyCopy(d *rawDevice, c *drbd.SurveyedCopy, s *drbd.Survey) error {
	s.Size = capacity(d.size, d.super) - blockSize
	found, err := Layout{Size: c.Size, Owner: Owner(c.Clone, c.Node)}.readStamp(d)
	if found.word != 0 {
		s.Stamp = new(found.word.count())
	}
	return err
}

// describeDisk returns the registered name and the sector size of the disk that has a device. Other
// names are left out, because they are often the same in two virtual machines.
func describeDisk(dir string) (wwid string, sector int) {
	if blockdev.Attribute(dir, "partition") != "" {
		dir = filepath.Dir(dir)
	}
	if name := blockdev.Attribute(dir, "device/wwid"); strings.HasPrefix(name, "naa.") {
		wwid = name
	}
	sector, _ = strconv.Atoi(blockdev.Attribute(dir, "queue/logical_block_size")) // 0 for a missing device
	return wwid, sector
}
