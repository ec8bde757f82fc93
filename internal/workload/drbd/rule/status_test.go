package rule

import (
	"fmt"
	"strings"
	"testing"
)

const procDRBD = `version: 8.4.11 (api:1/proto:86-101)
 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
    ns:1 nr:2 dw:3 dr:4 al:5 bm:6 lo:7 pe:8 ua:9 ap:10 ep:1 wo:f oos:0
 1: cs:SyncTarget ro:Secondary/Primary ds:Inconsistent/UpToDate C r-----
    ns:0 nr:0 dw:0 dr:0 al:0 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:4096
	[=>..................] sync'ed: 10.0% (4096/4552)K
 2: cs:Unconfigured
 3: cs:WFConnection ro:Primary/Unknown ds:UpToDate/DUnknown C s-----

 4: cs:WFBitMapS ro:Secondary/Secondary ds:UpToDate/Consistent C r--u--

 5: cs:VerifyS ro:Secondary/Secondary ds:UpToDate/UpToDate C r-----

 6: cs:Connected st:Primary/Secondary ld:Consistent

 8: cs:SyncSource ro:Secondary/Secondary ds:UpToDate/Inconsistent C r-----

107: cs:StandAlone ro:Secondary/Unknown ds:Failed/Outdated   r----s
`

func TestParseStatus(t *testing.T) {
	counters := map[uint32]Counters{0: {WrittenKiB: 3, ReadKiB: 4, LocalRequests: 7, PeerRequests: 8}, 1: {OutOfSyncKiB: 4096}}
	for minor, want := range map[uint32]Status{
		0:   {Exists: true, Primary: true, Disk: DiskUpToDate, PeerDisk: DiskUpToDate, Link: Connected},
		1:   {Exists: true, PeerPrimary: true, Disk: DiskInconsistent, PeerDisk: DiskUpToDate, Link: Syncing},
		2:   {Exists: true},
		3:   {Exists: true, Primary: true, Disk: DiskUpToDate, Link: Connecting, Frozen: true},
		4:   {Exists: true, Disk: DiskUpToDate, PeerDisk: DiskConsistent, Link: Syncing, Paused: true},
		5:   {Exists: true, Disk: DiskUpToDate, PeerDisk: DiskUpToDate, Link: Connected, Comparing: true},
		8:   {Exists: true, Disk: DiskUpToDate, PeerDisk: DiskInconsistent, Link: Syncing, Sending: true},
		7:   {},
		107: {Exists: true, PeerDisk: DiskOutdated},
	} {
		if s, c, err := ParseStatus(procDRBD, minor); s != want || c != counters[minor] || err != nil {
			t.Errorf("minor %d gives %+v, %+v, %v", minor, s, c, err)
		}
	}
	s, _, err := ParseStatus(procDRBD, 6)
	expect(t, "another format", s, err, "error: unknown line")
}

func FuzzParseStatus(f *testing.F) {
	for minor := range uint32(8) {
		f.Add(procDRBD, minor)
	}
	f.Fuzz(func(t *testing.T, text string, minor uint32) {
		if s, c, err := ParseStatus(text, minor); (err != nil || !s.Exists) && (s != Status{Exists: s.Exists} || c != Counters{}) {
			t.Errorf("a device that was not read has %+v, %+v", s, c)
		}
	})
}

// expect compares the result of a parser with want, which may be "error: CAUSE".
func expect(t *testing.T, input string, got any, err error, want string) {
	t.Helper()
	cause, fails := strings.CutPrefix(want, "error: ")
	if fails != (err != nil) || fails && !strings.Contains(err.Error(), cause) || !fails && fmt.Sprint(got) != want {
		t.Errorf("%q gives %v, %v; want %s", input, got, err, want)
	}
}
