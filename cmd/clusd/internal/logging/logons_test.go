package logging

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/testkit/testnode"
)

func TestRepeatedLogons(t *testing.T) {
	var out strings.Builder
	now := time.Now()
	f := &logonFilter{out: &out, now: func() time.Time { return now }}
	log := zerolog.New(f)
	logon := func(user, remote string) { log.Info().Str("user", user).Str("remote", remote).Msg("logged on") }
	for port := range 3 {
		logon("alice", fmt.Sprint("192.0.2.1:", 1000+port))
		log.Warn().Str("user", "logged on").Msg("call")
	}
	logon("bob", "192.0.2.1:1")
	logon("alice", "192.0.2.2:1")
	now = now.Add(logonInterval)
	logon("alice", "192.0.2.1:2")
	const call = `{"level":"warn","user":"logged on","message":"call"}` + "\n"
	const want = `{"level":"info","user":"alice","remote":"192.0.2.1:1000","message":"logged on"}` + "\n" + call + call + call +
		`{"level":"info","user":"bob","remote":"192.0.2.1:1","message":"logged on"}
{"level":"info","user":"alice","remote":"192.0.2.2:1","message":"logged on"}
{"repeats":2,"level":"info","user":"alice","remote":"192.0.2.1:2","message":"logged on"}
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
	for i := range 2 * maxLogonClients {
		logon(fmt.Sprint("user", i), "192.0.2.1:1")
	}
	if len(f.clients) > maxLogonClients {
		t.Errorf("%d clients are remembered", len(f.clients))
	}
}

// An explicit level for the subsystem audit logs every logon.
func TestAllLogons(t *testing.T) {
	defer func(was io.Writer) { Stderr.file = was }(Stderr.file)
	for want, levels := range map[int]map[string]zerolog.Level{1: nil, 3: {"audit": zerolog.InfoLevel}} {
		c := &config.Config{Dir: t.TempDir(), LogFormat: "json", LogLevel: zerolog.InfoLevel, LogLevels: levels}
		file, err := os.Create(filepath.Join(c.Dir, "stderr"))
		if err != nil {
			t.Fatal(err)
		}
		Stderr.file = file
		log := New(c).Audit
		for range 3 {
			log.Info().Str("user", "alice").Msg("logged on")
		}
		Stderr.Flush(time.Minute)
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
		if text := testnode.ReadFile(t, file.Name()); strings.Count(text, "logged on") != want {
			t.Errorf("levels %v: want %d logons in\n%s", levels, want, text)
		}
	}
}
