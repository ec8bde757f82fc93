package pgwal

import (
	"encoding/binary"
	"slices"
	"testing"

	"clusd/internal/api/postgres"
)

func TestPendingSegmentsFollowTheHistory(t *testing.T) {
	w := &Listing{Size: 16 << 20, History: ParseHistory(5, "1 0/5000100\n2 0/5000200\n4 0/8000000\n")}
	for bound, want := range map[string]string{
		"1.03": "1.03 1.04 4.05 4.06 4.07", "1.03+": "1.04 4.05 4.06 4.07", "1.09+": "4.05 4.06 4.07", "4.06+": "4.07", "4.0A": "",
	} {
		if got := slices.Collect(w.Between(segmentsNamed(bound)[0], "00000005")); !slices.Equal(got, segmentsNamed(want)) {
			t.Errorf("after %s: got %v, want %s", bound, got, want)
		}
	}
}

// Only the renamed files after the last one with WAL count as recycled.
func TestRecycledSegments(t *testing.T) {
	w := &Listing{Dir: ownDirectory(t), Size: 16 << 20, Files: segmentsNamed("1.03 1.04 1.05 1.06 1.07 1.08")}
	succeed(t, w.Dir.Renew())
	for i, written := range []uint64{1, 4, 5, 0, 2, 3} {
		succeed(t, w.Dir.Write(w.Files[i], string(binary.NativeEndian.AppendUint64(make([]byte, 8), written*w.Size))))
	}
	if got := w.Recycled(); !slices.Equal(got, segmentsNamed("1.08 1.07")) {
		t.Errorf("got %v", got)
	}
}

func FuzzSlotFile(f *testing.F) {
	f.Add(append(binary.NativeEndian.AppendUint32(nil, 0x1051CA1), make([]byte, 196)...))
	f.Fuzz(func(t *testing.T, state []byte) {
		start, ok := parseSlotStart(string(state))
		if ok && start != postgres.LSN(binary.NativeEndian.Uint64(state[96:])) || !ok && start != 0 {
			t.Errorf("got %d, %t", start, ok)
		}
	})
}
