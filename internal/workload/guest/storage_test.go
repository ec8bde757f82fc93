package guest

import (
	"fmt"
	"strings"
	"testing"

	"clusd/internal/host/mounts"
	"clusd/resmon/types"
)

func TestLayout(t *testing.T) {
	s := nodeStorage{
		mounts: []mounts.Mount{
			{Point: "/", Type: "ext4"}, {Point: "/nfs", Type: "nfs4"}, {Point: "/nfs/local", Type: "xfs"}, {Point: "/old", Type: "nfs"}, {Point: "/own", Type: "ext4"},
		},
		wwid: func(device string) string { return map[string]string{"/dev/lun": "naa.1"}[device] },
	}
	file := func(path, more string) string {
		return "<disk type='file'><driver type='raw'/><source file='" + path + "'/>" + more + "</disk>"
	}
	block := func(path, driver, more string) string {
		return "<disk type='block'><driver " + driver + "/><source dev='" + path + "'>" + more + "</source></disk>"
	}
	withData := func(path, data string) string {
		return "<disk type='file'><driver type='qcow2'/><source file='" + path + "'><dataStore type='file'><source file='" + data + "'/></dataStore></source></disk>"
	}
	const direct = "type='raw' cache='none'"
	disk := types.Provider{Name: "D", Type: "Physical Disk", Properties: types.Properties{"MountPoint": "/own"}}
	agent := types.Provider{Name: "F", Type: "ocf:heartbeat:Filesystem", Properties: types.Properties{"directory": "/nfs"}}
	for _, c := range []struct {
		devices         string
		provider        types.Provider
		noLive, noQuick string
		saveIn          string
		unsafe          bool
	}{
		{devices: file("/nfs/a", "") + file("/cd.iso", "<readonly/>") + "<disk type='file' device='cdrom'/>", saveIn: "/nfs"},
		{devices: file("/srv/a", "<shareable/>"), saveIn: "/srv", unsafe: true},
		{devices: file("/old/a", ""), noLive: "NFS 4", saveIn: "/old"},
		{devices: file("/own/x/a", "<shareable/>"), provider: disk, noLive: "one node at a time", saveIn: "/own"},
		{devices: file("/nfs/a", ""), provider: agent, noLive: "one node at a time", saveIn: "/nfs"},
		{devices: file("/own/a", ""), noLive: "neither", noQuick: "neither"},
		{devices: file("/own/a", "") + file("/b", ""), provider: disk, noLive: "one node", noQuick: "/b is neither"},
		{devices: file("/nfs/local/a", ""), noLive: "neither", noQuick: "neither"},
		{devices: file("/nfs2/a", ""), noLive: "neither", noQuick: "neither"},
		{devices: file("/nfs/a", "<transient/>"), noLive: "transient", noQuick: "transient"},
		{devices: block("/dev/lun", direct, ""), noQuick: "no directory"},
		{devices: block("/dev/lun", "type='raw'", ""), noLive: "cache", noQuick: "cache"},
		{devices: block("/dev/lun", "type='qcow2' cache='none'", ""), provider: disk, noLive: "raw", saveIn: "/own"},
		{devices: block("/dev/lun", direct, "<reservations/>"), noLive: "reservations", noQuick: "reservations"},
		{devices: block("/dev/other", direct, ""), noLive: "WWID", noQuick: "WWID"},
		{devices: "<disk type='network'><source protocol='rbd'><host/></source></disk>", noQuick: "no directory"},
		{devices: "<disk type='network'><source protocol='rbd'/></disk>", noLive: "<host>", noQuick: "<host>"},
		{devices: "<disk type='volume'><source pool='p'/></disk>", noLive: "volume", noQuick: "volume"},
		{devices: "<disk type='file' device='cdrom'><driver type='vmdk'/><source file='/a'/></disk>", noLive: "vmdk", noQuick: "vmdk"},
		{devices: file("/nfs/a", "<backingStore><backingStore><format type='vdi'/></backingStore></backingStore>"), noLive: "vdi", noQuick: "vdi"},
		{devices: withData("/nfs/a", "/nfs/z/data"), saveIn: "/nfs"},
		{devices: withData("/nfs/a", "/data"), noLive: "/data is neither", noQuick: "/data is neither"},
		{devices: "<hostdev/>", noLive: "passed-through", noQuick: "passed-through"},
		{devices: "<interface type='network'><actual type='hostdev'/></interface>", noLive: "passed-through", noQuick: "passed-through"},
		{devices: "<tpm><backend type='passthrough'/></tpm>", noLive: "<tpm>", noQuick: "<tpm>"},
		{devices: "<filesystem/>", noLive: "shares files", noQuick: "shares files"},
		{devices: "<video><model><acceleration accel3d='yes'/></model></video>", noLive: "3D", noQuick: "3D"},
		{devices: "<tpm model='tpm-tis'><backend type='emulator'/></tpm><serial type='udp'/><video><model type='vga'/></video>", noQuick: "no directory"},
	} {
		d, err := parseDomain("<domain><devices>" + c.devices + "</devices></domain>")
		if err != nil {
			t.Fatal(err)
		}
		s.providers = []types.Provider{c.provider}
		l := s.layout(d, "/etc/g.xml")
		fits := func(got, want string) bool { return (got == "") == (want == "") && strings.Contains(got, want) }
		if !fits(l.noLive, c.noLive) || !fits(l.noQuick, c.noQuick) || l.noQuick == "" && l.saveIn != c.saveIn || l.unsafe != c.unsafe {
			t.Errorf("%s: %+v", c.devices, l)
		}
		if raw := strings.Contains(c.devices, "<source dev") || strings.Contains(c.devices, "'rbd'"); l.noQuick == "" && raw != (l.noSave != "") {
			t.Errorf("%s: the reason against a save is %q", c.devices, l.noSave)
		}
	}
}

// The base of an image is a medium that the target needs too.
func TestBackingFiles(t *testing.T) {
	d, err := parseDomain(`<domain><devices><disk type='file'><source file='/a'/>
<backingStore type='file'><source file='/base'/><backingStore/></backingStore></disk></devices></domain>`)
	if err != nil {
		t.Fatal(err)
	}
	if l := (nodeStorage{}).layout(d, ""); len(l.media) != 1 || l.media[0] != "/base" {
		t.Errorf("%+v", l)
	}
}

// The external data file of an image is sealed and probed like the image, and that of a base is a medium.
func TestExternalDataFiles(t *testing.T) {
	d, err := parseDomain(`<domain><devices><disk type='file'><source file='/a'><dataStore type='file'><source file='/a.data'/></dataStore></source>
<backingStore type='file'><source file='/b'><dataStore type='file'><source file='/b.data'/></dataStore></source></backingStore></disk></devices></domain>`)
	if err != nil {
		t.Fatal(err)
	}
	l := nodeStorage{mounts: []mounts.Mount{{Point: "/", Type: "nfs4"}}}.layout(d, "")
	if got := fmt.Sprint(l.images, l.shared, l.media); got != "[/a /a.data] [/a /a.data] [/b /b.data]" {
		t.Errorf("the images, the shared files and the media are %s", got)
	}
}
