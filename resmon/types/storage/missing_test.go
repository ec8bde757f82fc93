package storage

import (
	"path/filepath"
	"testing"

	"clusd/resmon/types"
)

func TestMissingDevice(t *testing.T) {
	gone := filepath.Join(t.TempDir(), "gone")
	for device, want := range map[string]string{"/dev/null": "", "LABEL=data": "", "": "", gone: "the device " + gone + " does not exist"} {
		if got := missingDevice(types.Resource{Properties: types.Properties{"Device": device}}); got != want {
			t.Errorf("%q: got %q, want %q", device, got, want)
		}
	}
}
