package logging

import (
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/testkit/testnode"
)

// Refusals survive a restart at any log level. Their files are private and limited in size.
func TestRefusalsSurvive(t *testing.T) {
	c := &config.Config{Dir: t.TempDir(), NodeName: "N1", LogFormat: "json", LogLevel: zerolog.ErrorLevel}
	logged, err := os.Create(filepath.Join(c.Dir, "stderr"))
	if err != nil {
		t.Fatal(err)
	}
	defer logged.Close()
	defer func(was io.Writer) { Stderr.file = was }(Stderr.file)
	Stderr.file = logged
	began := time.Now().Add(-time.Second)
	ask := func() []AuditEntry {
		t.Helper()
		lines, err := New(c).refused.since(began) // as a process that has just been started
		if err != nil {
			t.Fatal(err)
		}
		return parseAuditLines(lines, &AuditQuery{})
	}
	if list := ask(); len(list) != 0 {
		t.Errorf("before anything: %v", list)
	}
	log := New(c).Audit
	log.Info().Str("user", "alice").Msg("logged on")
	log.Warn().Str("user", "bob").Str("method", "PauseNode").Str("outcome", "denied").Msg("call")
	list := ask()
	if len(list) != 1 || list[0].Who.User != "bob" || list[0].Who.Call != "PauseNode" || list[0].Outcome != "denied" {
		t.Fatalf("%+v", list)
	}
	if text := testnode.ReadFile(t, logged.Name()); text != "" {
		t.Errorf("log.level is error, and this is logged: %s", text)
	}
	if st, err := os.Stat(New(c).refused.file(0)); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", st, err)
	}

	const size, lines = 64 << 10, 3 * maxFileBytes / (64 << 10)
	r := New(c).refused
	for i := range lines {
		line := []byte(`{"time":"` + began.Add(time.Hour).Format(time.RFC3339) + `","user":"` + strings.Repeat("x", i+1) + `","pad":"` + strings.Repeat("y", size) + "\"}\n")
		if _, err := r.WriteLevel(zerolog.WarnLevel, line); err != nil {
			t.Fatal(err)
		}
	}
	kept := int64(0)
	for n := range 2 {
		st, err := os.Stat(r.file(n))
		if err != nil {
			t.Fatal(err)
		}
		kept += st.Size()
	}
	list = ask()
	if kept > 2*maxFileBytes || len(list) < maxFileBytes/size-2 || len(list[len(list)-1].Who.User) != lines {
		t.Errorf("%d bytes with %d lines are kept", kept, len(list))
	}
}

// A flood of denied calls displaces neither changes nor the denials of other users, and its size is
// recorded. A flood of changes does not displace account changes.
func TestDeniedCallsStayFew(t *testing.T) {
	logs := New(&config.Config{Dir: t.TempDir(), NodeName: "N1", LogFormat: "json", LogLevel: zerolog.Disabled})
	changes := logs.Audit.Output(logs.accounts)
	changes.Warn().Str("user", "root").Str("outcome", outcomeChanged).Send()
	pad := []string{strings.Repeat("x", 256)}
	for range 3 * maxFileBytes / 256 {
		logs.Audit.Warn().Str("user", "ann").Str("outcome", outcomeChanged).Strs("names", pad).Send()
	}
	if lines, err := logs.refused.since(time.Time{}); err != nil || len(lines) > 0 {
		t.Errorf("changes are kept with what was refused: %s (%v)", lines, err)
	}
	denied := func(user string) {
		logs.Audit.Warn().Str("user", user).Str("outcome", outcomeDenied).Strs("names", pad).Send()
	}
	denied("bob")
	for range 3 * maxFileBytes / 256 {
		denied("mallory")
	}
	for n := range 3 * maxFileBytes / 256 { // an unauthenticated client with random names
		logs.Audit.Warn().Str("user", strconv.Itoa(n)+pad[0]).Str("remote", "192.0.2.9:"+strconv.Itoa(1024+n%60000)).Msg("authentication refused")
	}
	count, most := map[string]int{}, 0
	for _, l := range []*auditFile{logs.refused, logs.changes, logs.accounts} {
		lines, err := l.since(time.Time{})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range parseAuditLines(lines, &AuditQuery{}) {
			count[e.Who.User]++
			_, text, _ := strings.Cut(e.What, "others: ")
			n, _ := strconv.Atoi(strings.TrimSuffix(text, " denied in that minute)"))
			most = max(most, n)
		}
	}
	if count["root"] != 1 || count["ann"] < maxFileBytes/512 || count["bob"] != 1 || count["mallory"] < maxDeniedPerMinute || most < 1000 {
		t.Errorf("kept are %d of root, %d of ann, %d of bob, %d of mallory, and that %d calls were denied in a minute",
			count["root"], count["ann"], count["bob"], count["mallory"], most)
	}
}

// A name chosen by a client stays in one cell and cannot control the terminal.
func TestForgedName(t *testing.T) {
	var out strings.Builder
	forged := "x\n2026-01-01 10:00:00\tadmin\t10.0.0.9\tDeleteGroup\tchanged\tShop\x1b[A\u202e"
	if err := PrintAudit(&out, []AuditEntry{{Who: registry.Who{User: forged, Call: "CreateGroup"}, Outcome: "denied", What: forged}}); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); strings.Count(text, "\n") != 2 || strings.ContainsAny(text, "\t\x1b\u202e") || !strings.Contains(text, "Shop") {
		t.Errorf("%q", text)
	}
}

// CheckAudit fails while a file is unusable, and stores the last line after the repair.
func TestCheckAudit(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "missing")
	logs := New(&config.Config{Dir: dir, LogLevel: zerolog.ErrorLevel})
	logs.Audit.Warn().Msg("the refusal")
	if err := logs.CheckAudit(); err == nil || !strings.Contains(err.Error(), dir) {
		t.Errorf("without the directory: %v", err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := logs.CheckAudit(); err != nil {
			t.Error(err)
		}
	}
	if lines, err := logs.refused.all(); err != nil || len(lines) != 1 || !strings.Contains(lines[0], "the refusal") {
		t.Errorf("stored %q, %v", lines, err)
	}
}
