package machine

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Read returns the traits of this machine, without Address and Files.
func Read() (Traits, error) {
	t := Traits{UUID: readID("/sys/class/dmi/id/product_uuid"), ID: readID("/etc/machine-id")}
	links, err := netlink.LinkList()
	for errors.Is(err, netlink.ErrDumpInterrupted) { // an adapter was added or removed meanwhile
		links, err = netlink.LinkList()
	}
	if err != nil {
		return t, fmt.Errorf("list the network adapters: %w", err)
	}
	for _, link := range links {
		t.PermanentMACs = addMAC(t.PermanentMACs, link.Attrs().PermHWAddr, link)
		t.MACs = addMAC(t.MACs, link.Attrs().HardwareAddr, link)
	}
	return t, nil
}

// addMAC adds the address of a link to a list, unless it identifies nothing. Tunnels have zeros,
// IP addresses or random numbers in its place.
func addMAC(list []string, mac net.HardwareAddr, link netlink.Link) []string {
	kind := link.Attrs().EncapType
	if kind != "ether" && kind != "infiniband" || !slices.ContainsFunc(mac, func(b byte) bool { return b != 0 }) {
		return list
	}
	return append(list, mac.String())
}

// readID returns "" if the machine lacks the file, or only root may read it.
func readID(path string) string {
	data, _ := os.ReadFile(path)
	return strings.ToLower(strings.TrimSpace(string(data)))
}

// FileID returns a value that a file keeps when it is written or renamed, and that a copy of the
// file lacks. An image of the whole file system preserves it.
func FileID(path string) (string, error) {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return "", &os.PathError{Op: "statx", Path: path, Err: err}
	}
	return fmt.Sprintf("%d-%d.%09d", s.Ino, s.Btime.Sec, s.Btime.Nsec), nil
}
