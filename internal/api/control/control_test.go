package control

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Nodes and clients of earlier releases send these numbers. A new code needs no entry here until it
// is released.
func TestReleasedCodesKeepNumberAndAccess(t *testing.T) {
	for number, want := range map[uint32]struct {
		code   uint32
		access Access
	}{
		0x07200401: {Ask, Read},
		0x0720040d: {ListMaintenance, Read},
		0x07200415: {ListObjects, Read},
		0x07200419: {CheckObjects, Read},
		0x0760041e: {CreateGroups, All},
		0x07200451: {ListClones, Read},
		0x07600456: {ChangeClone, All},
		0x07200485: {ExplainType, All},
		0x072004c1: {BeginBackup, Backup},
		0x072004c5: {ReadBackup, Backup},
		0x072004c9: {EndBackup, Backup},
		0x072004cd: {ListRecipients, All},
		0x076004d2: {AddRecipient, All},
		0x076004d6: {RemoveRecipient, All},
		0x07200505: {ListDisks, Read},
		0x0760050a: {AddDisk, All},
		0x07200521: {ReadWitness, Read},
		0x07600526: {SetWitness, All},
		0x07200541: {ReadTopology, Read},
		0x07600546: {ChangeTopology, All},
		0x07200581: {Validate, All},
		0x07600792: {SetRelations, All},
		0x072007d1: {ListAttributes, Read},
		0x076007d6: {ChangeAttributes, All},
		0x07200711: {Health, Read},
		0x07200701: {ListConcealed, Read},
		0x07200901: {ReadKeys, AllUnaudited},
		0x07600906: {RotateKeys, All},
		0x04600402: {ClearQuarantine, All},
		0x04600406: {CancelDrain, All},
		0x046005c2: {Fence, All},
		0x042005c5: {ReadFence, Read},
		0x01e00402: {SetLocked, All},
		0x01a00411: {ExplainCheckpoint, All},
		0x01e00432: {Notify, Internal},
		0x01a00481: {ReadOutput, AllUnaudited},
		0x02000501: {ScanDisks, Internal},
		0x00a00409: {ExplainCommon, Read},
		0x00a0040d: {ExplainPrivate, Read},
		0x00e0040a: {SetMaintenance, All},
	} {
		sent := number
		if sent>>24 == 0 {
			sent |= uint32(cluster) << 24
		}
		if r, ok := Find(sent); !ok || want.code != number || r.Access != want.access {
			t.Errorf("%#08x: constant %#08x, row %+v; want access %d", number, want.code, r, want.access)
		}
	}
}

func TestCodesDoNotCollide(t *testing.T) {
	seen := map[uint32]bool{}
	for _, r := range Table {
		classes := r.Classes
		if (classes == nil) == (r.Code>>24 == 0) {
			t.Errorf("%#08x needs either a top byte or a list of classes", r.Code)
		}
		if classes == nil {
			classes = []byte{byte(r.Code >> 24)}
		}
		for _, class := range classes {
			code := uint32(class)<<24 | r.Code&^Modifies
			if seen[code] {
				t.Errorf("%#08x has the function of another code of class %d", r.Code, class)
			}
			seen[code] = true
		}
	}
}

func TestAccessFitsTheCode(t *testing.T) {
	const user = 0x00200000
	for _, r := range Table {
		if r.Access == Internal {
			continue
		}
		if r.Code&user == 0 {
			t.Errorf("%#08x is outside the range for users", r.Code)
		}
		if r.Code&Modifies != 0 && r.Access != All {
			t.Errorf("%#08x modifies, so it requires full access", r.Code)
		}
	}
	if r, ok := Find(uint32(node)<<24 | SetMaintenance); ok || r.Access != All {
		t.Errorf("a code of another class has the row %+v", r)
	}
}

func TestRowsNameExistingTypes(t *testing.T) {
	for _, r := range Table {
		for _, format := range []string{r.Request, r.Reply} {
			pkg, name, isType := strings.Cut(strings.TrimPrefix(format, "[]"), ".")
			if !isType {
				continue
			}
			files, _ := filepath.Glob("../" + pkg + "/*.go")
			more, _ := filepath.Glob("../../../failover/" + pkg + "/*.go")
			var source []byte
			for _, file := range append(files, more...) {
				text, _ := os.ReadFile(file)
				source = append(source, text...)
			}
			if !regexp.MustCompile(`(?m)^type ` + name + ` `).Match(source) {
				t.Errorf("%#08x names %s, which does not exist", r.Code, format)
			}
		}
	}
}
