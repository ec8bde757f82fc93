package probe

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/host/condition"
	"clusd/resmon/types"
)

func writeFiles(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		file := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// askAbout has a watch check one resource on the node N1, whose files are below root.
func askAbout(w *BootWatch, root, kind string, p types.Properties) {
	r := resource{name: "Data", kind: kind, properties: p}
	m := newMachine([]resource{r}, nil)
	m.root = root
	w.ask(m, []*resource{&r}, "N1")
}

// mountCauses returns the causes of the findings on the mounts of one resource.
func mountCauses(t *testing.T, w *BootWatch, root, kind string, p types.Properties) string {
	t.Helper()
	askAbout(w, root, kind, p)
	request := <-w.requests
	list, err := w.mountFindings(t.Context(), request.machine, request.storage)
	if err != nil {
		t.Fatal(err)
	}
	causes := ""
	for _, c := range list {
		causes += c.Cause + "\n"
	}
	return causes
}

// These disks are not on the node, so their names decide.
func TestDiskInFstab(t *testing.T) {
	type disk struct {
		kind       string
		properties types.Properties
	}
	plain := disk{"Physical Disk", types.Properties{"Device": "UUID=0a1b-no-such", "MountPoint": "/srv/my data"}}
	pool := disk{"Storage Pool", types.Properties{"VolumeGroup": "no-such"}}
	btrfs := disk{"Storage Pool", types.Properties{"Devices": []string{"/dev/none1", "/dev/none2"}}}
	replicated := disk{"Replicated Disk", types.Properties{"Minor": uint32(907), "Devices": []string{"n1=/dev/none/a", "N2=/dev/none/b"}}}
	agent := disk{"ocf:heartbeat:Filesystem", types.Properties{"device": "-L no-such", "directory": "/srv/agent"}}
	share := disk{"ocf:heartbeat:Filesystem", types.Properties{"device": "server:/home", "directory": "/home"}}
	for _, c := range []struct {
		disk
		fstab    string
		reported bool
	}{
		{plain, "UUID=0a1b-no-such /mnt ext4 defaults 0 2", true},
		{plain, "\ufeffUUID=\"0A1B-no-such\"\t/mnt\r\n", true},
		{plain, "/dev/disk/by-uuid/0a1b-no-such /mnt ext4 ro,nofail", true},
		{plain, "UUID=0a1b-no-such /mnt ext4 noauto,x-systemd.automount", true},
		{plain, "UUID=0a1b-no-such /mnt ext4 noauto,comment=systemd.automount", true},
		{plain, "UUID=0a1b-no-such /mnt ext4 noauto,x-systemd.wanted-by=multi-user.target", true},
		{plain, `LABEL=no-such /srv/my\040data/ ext4 defaults`, true},
		{plain, "UUID=0a1b-no-such /mnt ext4 noauto,nofail\r\n", false},
		{plain, "  #UUID=0a1b-no-such /mnt ext4 defaults", false},
		{plain, "UUID=0a1b-no-such /mnt gfs2 defaults", false},
		{plain, "UUID=0a1b-other /mnt ext4 defaults\nproc /proc proc defaults", false},
		{plain, `/var/data /srv/my\040data none bind`, false},
		{pool, "/dev/no-such/mail /mnt ext4 defaults", true},
		{pool, "/dev/mapper/no--such-mail none swap sw", true},
		{pool, "/dev/no-such-2/root / ext4 defaults\n/dev/no/such /mnt ext4 defaults", false},
		{btrfs, "/dev/none2 /mnt btrfs defaults", true},
		{replicated, "/dev/drbd907 /mnt ext4 defaults", true},
		{replicated, "/dev/mapper/none-a /mnt ext4 defaults", true},
		{replicated, "/dev/none/b /mnt ext4 defaults\n/dev/drbd90 /opt ext4 defaults", false},
		{agent, "LABEL=no-such /mnt xfs defaults", true},
		{share, "server:/home /home nfs defaults", false},
	} {
		root := t.TempDir()
		writeFiles(t, root, map[string]string{"etc/fstab": c.fstab})
		if got := mountCauses(t, NewBootWatch(), root, c.kind, c.properties); strings.HasPrefix(got, "line 1 of /etc/fstab") != c.reported || !c.reported && got != "" {
			t.Errorf("%s with %q: %q", c.kind, c.fstab, got)
		}
	}
}

func TestDiskInMountUnit(t *testing.T) {
	const text = "\ufeff[Mount]\r\nWhat=LABEL=no-such\r\nWhere=/mnt\r\nOptions=noauto\r\n"
	for enabled, want := range map[string]string{"mnt.mount": "the unit mnt.mount", "mnt.automount": "the unit mnt.automount", "other.mount": ""} {
		root := t.TempDir()
		writeFiles(t, root, map[string]string{"etc/systemd/system/mnt.mount": text, "etc/systemd/system/local-fs.target.wants/" + enabled: ""})
		got := mountCauses(t, NewBootWatch(), root, "Physical Disk", types.Properties{"Device": "LABEL=no-such"})
		if origin, _, _ := strings.Cut(got, " mounts LABEL=no-such,"); origin != want {
			t.Errorf("with %s enabled: %q", enabled, got)
		}
	}
}

// A finding is a condition of the node, which ends after the repair without a further request.
func TestBootFindingEnds(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var conditions condition.Registry
		w := NewBootWatch()
		go w.Run(ctx, &conditions)
		writeFiles(t, root, map[string]string{"etc/fstab": strings.Repeat("LABEL=no-such /mnt\n", 20)})
		askAbout(w, root, "Physical Disk", types.Properties{"Device": "LABEL=no-such"})
		synctest.Wait()
		if list := conditions.List(); len(list) != maxBootFindings || list[0].Kind != health.UsedAtBoot {
			t.Errorf("the conditions are %+v", list)
		}
		writeFiles(t, root, map[string]string{"etc/fstab": ""})
		time.Sleep(time.Hour)
		if list := conditions.List(); len(list) > 0 {
			t.Errorf("after the repair, the conditions are %+v", list)
		}
	})
}

func FuzzParseFstab(f *testing.F) {
	f.Add("\ufeffLABEL=\"a\\040b\" /mnt ext4 noauto,x-systemd.automount 0 2\r\n# comment\n")
	f.Fuzz(func(t *testing.T, text string) {
		for _, m := range parseFstab(text) {
			if !filepath.IsAbs(m.source) && !tagName.MatchString(m.source) {
				t.Errorf("%q is no disk", m.source)
			}
		}
	})
}

func FuzzParseMountUnit(f *testing.F) {
	f.Add("[Mount]\nWhat=/dev/vg0/data\nWhere=/mnt\n")
	f.Fuzz(func(t *testing.T, text string) {
		if m, ok := parseMountUnit("mnt.mount", text); ok && m.source == "" {
			t.Errorf("%+v has no disk", m)
		}
	})
}

func FuzzParseVolumeLists(f *testing.F) {
	f.Add("activation {\n\tvolume_list=[]\n\tauto_activation_volume_list=[\"vg0\",\"@*\"]\n}\n")
	f.Fuzz(func(t *testing.T, config string) {
		for _, item := range slices.Concat(parseVolumeLists(config)...) {
			if !strings.Contains(config, `"`+item+`"`) {
				t.Errorf("%q is not in the configuration", item)
			}
		}
	})
}
