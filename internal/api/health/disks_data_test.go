package health

import (
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/disks"
	"clusd/internal/api/drbd"
)

func TestDiskDataProblems(t *testing.T) {
	const bad = "/dev/b cannot be read at byte 4096"
	primary, current := drbd.Report{State: drbd.Primary, Connected: true}, drbd.Report{State: drbd.UpToDate, Connected: true}
	behind, waiting := drbd.Report{State: drbd.Stale}, drbd.Report{State: drbd.Waiting}
	unclaimed := drbd.Report{State: drbd.Broken, Device: "/dev/b", Unclaimed: true}
	apart := func(why drbd.Separation) drbd.Report { return drbd.Report{State: drbd.Primary, Apart: why} }
	later := func(devices ...string) drbd.Report { return drbd.Report{State: drbd.Waiting, LaterDevices: devices} }
	for name, c := range map[string]struct {
		first, second drbd.Report
		want, never   string // lists with the separator |
	}{
		"a difference": {
			primary,
			drbd.Report{State: drbd.UpToDate, Connected: true, DifferingBytes: 4096},
			"copies-differ critical|4.0 KiB|the copy to keep: clusctl disk repair pg NODE", "",
		},
		"an unreadable secondary": {
			primary,
			drbd.Report{State: drbd.UpToDate, Connected: true, Device: "/dev/b", ReadError: bad},
			"device-unreadable warning|on N3 has an unreadable block: " + bad + "|disk replace pg N3 NODE=DEVICE", "switchover",
		},
		"an unreadable primary": {
			drbd.Report{State: drbd.Primary, Connected: true, ReadError: bad}, current, "clone switchover pg N3; then|disk replace pg N1", "",
		},
		"the only good copy is unreadable": {
			drbd.Report{State: drbd.Primary, ReadError: bad, Apart: drbd.ApartToRead},
			behind,
			"device-unreadable critical|disk-care.md|N1 connects when it has read", "clusctl|firewall|let it connect",
		},
		"both are unreadable": {
			drbd.Report{State: drbd.Primary, Connected: true, ReadError: bad},
			drbd.Report{State: drbd.UpToDate, Connected: true, ReadError: bad},
			"device-unreadable critical|disk-care.md", "clusctl",
		},
		"a growth":             {apart(drbd.ApartToGrow), behind, "when both copies have grown", "firewall"},
		"a growth that begins": {apart(drbd.ApartToGrow), drbd.Report{State: drbd.UpToDate}, "copies-not-connected|have grown", "firewall"},
		"a stalled resync":     {apart(drbd.ApartStalled), behind, "large packets|MTU|the disk on N3 does not hang", "firewall"},
		"interrupted resyncs":  {apart(drbd.ApartInterrupted), behind, "have not finished", "firewall"},
		"a failed growth": {
			drbd.Report{State: drbd.Primary, Connected: true, GrowthError: "no resize2fs"}, current, "growth-failing warning|no resize2fs", "",
		},
		"an unclaimed device":     {primary, unclaimed, "copy-unclaimed|replace pg N3 N3=DEVICE|overwritten: clusctl disk replace pg N3 N3=/dev/b", ""},
		"it is checked for zeros": {primary, drbd.Report{State: drbd.Waiting, Unclaimed: true}, "copy-behind", "clusctl|firewall"},
		"it may be the best one":  {waiting, unclaimed, "replace pg N3 N3=DEVICE", "N3=/dev/b"},
		"an incomplete copy":      {waiting, drbd.Report{State: drbd.Stale, Incomplete: true}, "clone promote pg N1", "clone promote pg N3"},
		"a later device":          {later("N1=/dev/sdb", "N3=/dev/new"), waiting, "devices-outdated critical|disk replace pg N3 N3=/dev/new", "promote"},
		"a later node":            {later("N2=/dev/c", "n1=/dev/a"), waiting, "disk replace pg N3 N2=/dev/c", "promote"},
		"corrected devices":       {later("N1=/dev/a", "N3=/dev/b"), waiting, "copy-behind", "disk replace|promote pg N3"},
	} {
		s := disk(&c.first, &c.second)
		s.Disks[0].Devices = []drbd.Placement{{Node: "N1", Device: "/dev/a"}, {Node: "N3", Device: "/dev/b"}}
		got := strings.Join(problemLines(Assess(*s)), "\n")
		has := func(text string) bool { return text != "" && strings.Contains(got, text) }
		lacks := func(text string) bool { return !has(text) }
		if slices.ContainsFunc(strings.Split(c.want, "|"), lacks) || slices.ContainsFunc(strings.Split(c.never, "|"), has) {
			t.Errorf("%s: want %q and never %q:\n%s", name, c.want, c.never, got)
		}
	}
}

func TestComparisonIsNoProblem(t *testing.T) {
	for _, step := range []drbd.ComparisonStep{drbd.ComparisonWaits, drbd.ComparisonReads, drbd.ComparisonReady, drbd.ComparisonRuns} {
		s := disk(&drbd.Report{State: drbd.Primary, Connected: true, Comparison: step}, &drbd.Report{State: drbd.UpToDate, Connected: true, Comparison: step})
		if r := Assess(*s); !r.Well {
			t.Errorf("%s: %q", step, problemLines(r))
		}
	}
}

// A record without a use is also that of a disk after a restore.
func TestLaterDevicesAreNoCreation(t *testing.T) {
	s := disk(&drbd.Report{State: drbd.Waiting, LaterDevices: []string{"N1=/dev/a", "N3=/dev/new"}}, &drbd.Report{State: drbd.Waiting})
	s.Disks[0].New, s.Disks[0].Devices = true, []drbd.Placement{{Node: "N1", Device: "/dev/a"}, {Node: "N3", Device: "/dev/b"}}
	if got := strings.Join(problemLines(Assess(*s)), "\n"); !strings.Contains(got, string(DevicesOutdated)) {
		t.Errorf("the problems are %q", got)
	}
}

func TestFullVolumeOnReplicatedDisk(t *testing.T) {
	for device, grows := range map[string]bool{"/dev/drbd0": true, "/dev/drbd1": false, "": false} {
		s := disk(&drbd.Report{State: drbd.Primary, Connected: true}, &drbd.Report{State: drbd.UpToDate, Connected: true})
		s.Disks[0].Paths = []string{"/dev/drbd0"}
		s.Reports = []ResourceReport{{Name: "volume", Device: device, Troubles: []Trouble{{Kind: InDanger, Subject: disks.SpaceTrouble}}}}
		if got := strings.Join(problemLines(Assess(*s)), "\n"); strings.Contains(got, "clusctl disk grow pg") != grows {
			t.Errorf("on %q: %s", device, got)
		}
	}
}
