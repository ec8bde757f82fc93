package pgwal

import (
	"testing"

	"clusd/internal/api/postgres"
)

func TestPositions(t *testing.T) {
	for text, want := range map[string]postgres.LSN{"0/16B3748": 0x16B3748, "A/0": 0xA << 32, "": 0, "1": 0, "1/100000000": 0, "-1/0": 0} {
		if got := postgres.ParseLSN(text); got != want {
			t.Errorf("ParseLSN(%q) = %s, want %s", text, got, want)
		}
	}
	if start, ok := SegmentStart("0000000300000002000000FF", 16<<20); !ok || start != 0x2FF000000 {
		t.Errorf("the segment starts at %s, %v", start, ok)
	}
	if _, ok := SegmentStart("00000003.history", 16<<20); ok {
		t.Error("a history file counts as a segment")
	}
}

func TestDivergence(t *testing.T) {
	h := ParseHistory(4, "1\t0/3000000\tno recovery target specified\n\n# a remark\n3\t0/5000000\tno recovery target specified\n")
	for p, want := range map[Point]bool{
		{1, 0x3000000}: false, {1, 0x3000008}: true,
		{2, 0x3000008}: true, // a timeline that the primary never had
		{3, 0x4000000}: false, {3, 0x5000001}: true,
		{4, 0x9000000}: false, {5, 0x6000000}: true,
		{}: false, // nothing is known
	} {
		if got := h.Excludes(p); got != want {
			t.Errorf("excludes(%+v) = %v", p, got)
		}
	}
}

const controlSample = `pg_control version number:            1300
Database system identifier:           7588476543210987654
Database cluster state:               in archive recovery
pg_control last modified:             Sun Dec 27 09:00:00 2026
Latest checkpoint location:           0/3000060
Latest checkpoint's TimeLineID:       1
Minimum recovery ending location:     0/4000148
Min recovery ending loc's timeline:   2
`

func TestControlFile(t *testing.T) {
	c, err := ParseControlFile(controlSample)
	if err != nil || c.System() != "7588476543210987654" || !c.OfStandby() || c.StoppedAsPrimary() || c.Reached() != (Point{2, 0x4000148}) {
		t.Errorf("got %v, %v", c, err)
	}
	for _, text := range []string{"", "WARNING: Calculated CRC checksum does not match value stored in file.\n" + controlSample} {
		if _, err = ParseControlFile(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func FuzzServerTexts(f *testing.F) {
	f.Add(controlSample)
	f.Add("1\t0/3000000\treason\n")
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := ParseControlFile(text); err == nil && c.Checkpoint().LSN == 0 {
			t.Errorf("a control file without a checkpoint is accepted: %q", text)
		}
		if ParseHistory(7, text).Excludes(Point{7, postgres.ParseLSN(text)}) {
			t.Error("the primary's own timeline has diverged")
		}
		SegmentStart(text, 16<<20)
	})
}
