package win32

import (
	"slices"
	"testing"
)

func TestError(t *testing.T) {
	for code, want := range map[uint32]string{
		5:    "ERROR_ACCESS_DENIED (5)",
		258:  "WAIT_TIMEOUT (258)",
		5925: "ERROR_CLUSTER_NO_QUORUM (5925)",
		4242: "Win32 error 4242",
	} {
		if got := Status(code).Error(); got != want {
			t.Errorf("code %d: got %q, want %q", code, got, want)
		}
	}
}

func TestKnownCodesAreSortedAndHaveDistinctNames(t *testing.T) {
	codes := Known()
	if len(codes) == 0 || !slices.IsSorted(codes) {
		t.Fatalf("Known() = %d, want a sorted list", codes)
	}
	seen := map[string]Status{}
	for _, code := range codes {
		if other, ok := seen[code.Name()]; ok {
			t.Errorf("%d and %d are both named %s", other, code, code)
		}
		seen[code.Name()] = code
	}
}
