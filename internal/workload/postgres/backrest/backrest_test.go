package backrest

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// catalogOf expands words such as aF. Each has an epoch and a kind, and may end with ! for damaged
// files or ? for missing WAL after the backup. The epoch f belongs to another system, and
// release 0.4.0 has written the epoch o.
func catalogOf(text string) Catalog {
	c := Catalog{systems: map[string]string{}, Details: map[string]Details{}}
	var full string
	for i, word := range strings.Fields(text) {
		stanza := postgres.StanzaOf(word[:1])
		c.systems[stanza] = fmt.Sprint(word[0] == 'f')
		if len(word) == 1 {
			continue
		}
		b := postgres.Backup{Label: fmt.Sprint(i), Stanza: stanza, Kind: "incr", Began: time.Unix(int64(i), 0), Ended: time.Unix(int64(i), 0)}
		d := Details{lastWAL: fmt.Sprint(i), references: []string{full}, Notes: map[string]string{}}
		if word[1] == 'F' {
			b.Kind, full = "full", b.Label
			d.references = nil
		}
		if word[1] == 'F' && word[0] != 'o' {
			d.Notes[NoteExpires] = "yes"
		}
		switch word[2:] {
		case "!":
			d.Notes[NoteFiles] = "damaged"
		case "?":
			d.Notes[NoteMissingWAL] = fmt.Sprint(i, "+")
		}
		c.Backups, c.Details[b.Label] = append(c.Backups, b), d
	}
	return c.Judged()
}

func TestExpiry(t *testing.T) {
	for _, c := range []struct {
		backups string
		keep    uint32
		earlier []string
		want    string
	}{
		{"cF cI cF", 2, nil, ""},
		{"cF cF cI cF", 2, nil, "c:2"},
		{"cF cF! cI", 1, nil, ""},
		{"cF cF cF!", 1, nil, "c:2"},
		{"cF cF?", 1, nil, ""},
		{"cF cF? cI", 1, nil, "c:1"},
		{"aF aF", 1, nil, ""},
		{"aF aF cF!", 1, nil, ""},
		{"aF aF aF cF! cI", 1, nil, ""},
		{"aF aF cF", 1, nil, "a:0"},
		{"a bF cF", 2, nil, "a:0"},
		{"aF bF cF cF", 3, nil, "a:0"},
		{"cF aF cF cF", 1, nil, "c:1"},
		{"oF oF cF cF", 1, []string{"o"}, "c:1"},
		{"oF oI aF cF cF", 2, nil, "a:0"},
		{"fF cF cF", 2, nil, ""},
		{"fF cF cF", 2, []string{"f"}, "f:0"},
	} {
		if got := expiryOf(c.backups, c.earlier, Retention{Keep: c.keep, MayExpire: afterDiscard}); got != c.want {
			t.Errorf("%s, keeping %d: got %q, want %q", c.backups, c.keep, got, c.want)
		}
	}
}

func afterDiscard(string, time.Time) bool { return true }

func expiryOf(backups string, earlier []string, r Retention) string {
	plan := catalogOf(backups).Expiry(Identity{RepositoryOwner{System: "false", Epoch: "c"}, earlier}, r)
	var words []string
	for _, stanza := range slices.Sorted(maps.Keys(plan)) {
		words = append(words, fmt.Sprint(postgres.EpochOf(stanza), ":", plan[stanza]))
	}
	return strings.Join(words, " ")
}

func TestEarlierSeriesStayUntilDiscard(t *testing.T) {
	onlyA := func(epoch string, _ time.Time) bool { return epoch == "a" }
	for backups, want := range map[string]string{"bF bF cF": "", "bF bF cF cF cF": "c:1", "aF bF cF": "a:0"} {
		if got := expiryOf(backups, nil, Retention{Keep: 1, MayExpire: onlyA}); got != want {
			t.Errorf("%s: got %q, want %q", backups, got, want)
		}
	}
}

// A time is reached only from a backup that has ended before it.
func TestExpiryByAge(t *testing.T) {
	for since, want := range map[int64]string{-1: "", 1: "", 2: "c:3", 3: "c:3", 4: "c:1", 9: "c:1"} {
		if got := expiryOf("cF cI cF cF! cF", nil, Retention{Keep: 1, Since: time.Unix(since, 0), MayExpire: afterDiscard}); got != want {
			t.Errorf("back to %d: got %q, want %q", since, got, want)
		}
	}
}

func TestUnknownVerdictIsNoSuccess(t *testing.T) {
	for _, summary := range []string{
		"", "status: error\n  No usable backup.info file",
		"  archiveId: 15-1, total WAL checked: 6, total valid WAL: 5\n  backup: 1F, status: valid, total",
	} {
		if v, err := parseVerdict(summary, ""); err == nil {
			t.Errorf("%q: got %+v", summary, v)
		}
	}
}

func TestRequestS3(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.RequestURI != "/b/a%20%2Bb/f" || string(body) != "text" || !strings.Contains(r.Header.Get("Authorization"), "Credential=access/") {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		}
	}))
	defer server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for want, change := range map[string]func(*postgres.Repository){
		"<nil>":                        func(*postgres.Repository) {},
		"failed with 403 AccessDenied": func(r *postgres.Repository) { r.AccessKey = "stranger" },
		"unknown authority":            func(r *postgres.Repository) { r.CA = "" },
	} {
		r := postgres.Repository{Location: "s3://b/a +b", Endpoint: server.URL, Region: "r", CA: ca, AccessKey: "access", SecretKey: "hush"}
		change(&r)
		if err := requestS3(t.Context(), r, http.MethodPut, "f", "text"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if err := verifyEndpoint([]*x509.Certificate{server.Certificate()}, "other.invalid", ca); err == nil {
		t.Error("the certificate of another host is accepted")
	}
}

func FuzzVerdict(f *testing.F) {
	f.Add("  backup: 1F, status: valid, total", "INFO: invalid checksum '15-1/0000000100000000/00000001000000000000000B-e1.zst'")
	f.Fuzz(func(t *testing.T, summary, log string) {
		v, _ := parseVerdict(summary, log)
		for _, segment := range v.DamagedWAL {
			if !pgdata.SegmentName.MatchString(segment) {
				t.Errorf("%q is no segment", segment)
			}
		}
	})
}

func TestErrorsOfFullRepository(t *testing.T) {
	for message, want := range map[string]bool{
		"unable to write '/r/backup.info': [28] No space left on device":                      true,
		"raised from local-1 protocol: unable to write '/r/1'":                                true,
		"raised from local-1 protocol: unable to write '/r/1': [2] No such file or directory": true,
		"unable to write '/r/1': [5] Input/output error":                                      false,
		"unable to write '/r/1': [116] Stale file handle":                                     false,
		"unable to open file '/r/1' for write: [2] No such file or directory":                 false,
	} {
		if got := NoRoom.MatchString(message); got != want {
			t.Errorf("%s: got %t", message, got)
		}
	}
}

func TestBackRestVersion(t *testing.T) {
	for printed, want := range map[string]bool{"": false, "pgBackRest 2.45": false, "pgBackRest 2.56.0": true, "pgBackRest 3.0": true} {
		if err := CheckVersion(printed, 18); (err == nil) != want {
			t.Errorf("%q: got %v", printed, err)
		}
	}
}

func TestNewestPropertiesCount(t *testing.T) {
	c, err := parseCatalog(`[
{"name":"clusd-01","db":[{}],"backup":[
	{"label":"B","timestamp":{"stop":2},"annotation":{"clusd-properties":"new"}},{"label":"C","timestamp":{"stop":3}}]},
{"name":"clusd-02","db":[{}],"backup":[{"label":"A","timestamp":{"stop":1},"annotation":{"clusd-properties":"old"}}]},
{"name":"foreign","db":[{}],"backup":[{"label":"D","timestamp":{"stop":4},"annotation":{"clusd-properties":"foreign"}}]}]`)
	if found := c.Properties(); err != nil || found != "new" {
		t.Errorf("found %q: %v", found, err)
	}
}

func FuzzBackupOutputs(f *testing.F) {
	f.Add(`[{"name":"clusd-1","db":[{"version":"15"}],"backup":[{"label":"F"}]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		c, _ := parseCatalog(text)
		for _, b := range c.Backups {
			if !ownStanza.MatchString(b.Stanza) {
				t.Errorf("the stanza %q is not clusd's", b.Stanza)
			}
		}
		new(Transcript).add(text)
		if cause := Cause(text, postgres.Repository{}); strings.Contains(cause, "\n") {
			t.Errorf("%q is no clause", cause)
		}
	})
}
