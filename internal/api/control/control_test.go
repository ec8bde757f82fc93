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
		0x07200485: {ExplainType, All},
		0x072004c1: {BeginBackup, Backup},
		0x072004c5: {ReadBackup, Backup},
		0x072004c9: {EndBackup, Backup},
		0x072004cd: {ListRecipients, All},
		0x076004d2: {AddRecipient, All},
		0x076004d6: {RemoveRecipient, All},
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

func TestReleasedJSONCodesKeepNumberAndAccess(t *testing.T) {
	for number, want := range map[uint32]struct {
		row    Row
		access Access
	}{
		0x07200415: {Row(ListObjects), Read},
		0x07200419: {Row(CheckObjects), Read},
		0x0760041e: {Row(CreateGroups), All},
		0x07200451: {Row(ListClones), Read},
		0x07600456: {Row(ChangeClone), All},
		0x07200505: {Row(ListDisks), Read},
		0x0760050a: {Row(AddDisk), All},
		0x07200521: {Row(ReadWitness), Read},
		0x07600526: {Row(SetWitness), All},
		0x07200529: {Row(ReadPendingVotes), Read},
		0x07200541: {Row(ReadTopology), Read},
		0x07600546: {Row(ChangeTopology), All},
		0x07200581: {Row(Validate), All},
		0x07200585: {Row(CheckWindows), All},
		0x07600792: {Row(SetRelations), All},
		0x072007d1: {Row(ListAttributes), Read},
		0x076007d6: {Row(ChangeAttributes), All},
		0x07200711: {Row(Health), Read},
		0x07200701: {Row(ListConcealed), Read},
		0x07200705: {Row(ListUnstored), Read},
		0x07200901: {Row(ReadKeys), AllUnaudited},
		0x07200ad1: {Row(ReadDomain), Read},
		0x07600ad6: {Row(JoinDomain), All},
		0x07600ada: {Row(LeaveDomain), All},
		0x07600ade: {Row(ChangeDomainPasswords), All},
		0x07200a01: {Row(ListReceivers), AllUnaudited},
		0x07600a06: {Row(SetReceiver), All},
		0x07600a0a: {Row(RemoveReceiver), All},
		0x07600a0e: {Row(TestReceivers), All},
	} {
		if want.row.Code != number || want.row.Access != want.access {
			t.Errorf("%#08x: row %+v; want access %d", number, want.row, want.access)
		}
	}
}

func TestClasses(t *testing.T) {
	for _, r := range Table {
		if (r.Classes == nil) == (r.Code>>24 == 0) {
			t.Errorf("%#08x needs either a top byte or a list of classes", r.Code)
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
