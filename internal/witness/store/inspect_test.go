package store

import (
	"encoding/binary"
	"net/http"
	"slices"
	"testing"

	"clusd/internal/host/mounts"
)

func TestFlawsOfMocks(t *testing.T) {
	for _, c := range []struct{ header, value, want string }{
		{"X-Amz-Version-Id", "3HL4kqtJ", "keeps a version"},
		{"X-Amz-Version-Id", "null", ""},
		{"X-Ms-Version-Id", "2026-01-01T00:00:00Z", "keeps a version"},
		{"X-Ms-Sku-Name", "Standard_RAGRS", "is Standard_RAGRS"},
		{"X-Ms-Sku-Name", "Standard_GZRS", "to LRS or ZRS"},
		{"X-Ms-Sku-Name", "Standard_ZRS", ""},
		{"X-Ms-Sku-Name", "Premium_LRS", ""},
		{"Denies", "the account's properties", ""},
	} {
		l := serveMock(t, func(w http.ResponseWriter, r *http.Request) {
			account := r.URL.Query().Get("restype") == "account"
			if w.Header().Set("ETag", "1"); account == (c.header == "X-Ms-Sku-Name") {
				w.Header().Set(c.header, c.value)
			}
			if r.Method != http.MethodGet {
				t.Errorf("an inspection has sent %s", r.Method)
			} else if account && c.header == "Denies" {
				w.WriteHeader(http.StatusForbidden)
			}
		})
		wantFlaw(t, inspect(t, newNode(t), l), c.want, false)
	}
}

func TestRefusalOfAnExpiredSignatureNamesItsEnd(t *testing.T) {
	l := serveMock(t, newMock("").ServeHTTP)
	l.Token = "se=2020-01-02&sig=old"
	_, err := openHere(l).Read(t.Context(), 1)
	wantError(t, err, "expired at 2020-01-02T00:00:00Z")
}

func TestMountFlaws(t *testing.T) {
	// Other mounts have the same mount point, or an ID that begins alike.
	const others = "22 1 0:2 / /mnt rw - cifs //files/old rw\n310 22 0:3 / /mnt/a rw - nfs4 files:/ rw,vers=4.0\n"
	for system, want := range map[string]string{
		"cifs //files/quorum rw,vers=3.1.1,cache=strict,username=nolease": "with the option nolease",
		`smb3 //files/a\040b rw,vers=3.1.1,cache=none`:                    "with the option nolease",
		`cifs //files/q rw,unc=\\files\a b,cache=strict,nolease`:          "",
		"cifs //files/q rw,nolease,nostrictsync":                          "without the option nostrictsync",
		"cifs //files/q rw,cache=singleclient,nolease":                    "cache=none",
		"nfs4 files:/q rw,vers=4.0,hard":                                  "vers=4.1",
		"nfs4 files:/q rw,vers=4,minorversion=0":                          "vers=4.1",
		"nfs4 files:/q rw,vers=4.1,hard":                                  "",
		"nfs4 files:/q rw,vers=4.2,hard":                                  "",
		"nfs files:/q rw,vers=3,mountvers=3":                              "",
		"gfs2 /dev/dm-1 rw":                                               "",
	} {
		table := mounts.Parse(others + "31 22 0:4 / /mnt rw,relatime shared:5 - " + system + "\n")
		wantFlaw(t, mountFlaws(findMount("pos:\t0\nflags:\t0100000\nmnt_id:\t31\nino:\t2\n", table)), want, true)
	}
}

// treeConnectResponse returns a message with the flags of a share, as it arrives over TCP.
func treeConnectResponse(flags uint32) []byte {
	m := append([]byte("\x00\x00\x00\x50\xfeSMB"), make([]byte, 76)...)
	m[4+12] = 3
	binary.LittleEndian.PutUint32(m[4+68:], flags)
	return m
}

func TestAnnouncesDFS(t *testing.T) {
	logon := treeConnectResponse(1)
	logon[4+12] = 1
	for flags, want := range map[uint32]bool{0: false, 0x8030: false, 1: true, 2: true} {
		if got := announcesDFS(slices.Concat(logon, treeConnectResponse(flags))); got != want {
			t.Errorf("flags %#x: %v", flags, got)
		}
	}
}
