package agent

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
)

// This file keeps the settings that have worked, and returns to them.

const (
	provenFile = "clusd.settings"
	// reloadTime is how long a server may take to show that a setting waits for a restart.
	reloadTime = 2 * time.Second
	// disabledMark begins the comment above a line of postgresql.auto.conf that clusd has disabled.
	disabledMark = "# clusd has disabled the next line: "
)

// provenSettings is the content of provenFile.
type provenSettings struct {
	Tried pgconf.Choices `json:"tried"` // the last that have passed a trial
	Used  pgconf.Choices `json:"used"`  // the last that a server has had in full
}

func readProven(d pgdata.Directory) (p provenSettings) {
	text, err := d.Read(provenFile)
	if err != nil || json.Unmarshal([]byte(text), &p) != nil {
		return provenSettings{}
	}
	return p
}

// keepProven notes the settings that the server has been given.
func (s *supervisor) keepProven(accepted pgconf.Choices, thorough bool) {
	next, v, report := provenSettings{Tried: accepted, Used: s.proven.Used}, s.server, s.voice.last.report
	changed := !maps.Equal(accepted, s.proven.Tried)
	if changed && v != nil {
		s.changed = time.Now()
	}
	serves := report.State == postgres.Primary || report.State == postgres.Streaming
	if v != nil && !v.raised && report.Run == v.id && serves && !report.PendingRestart && s.heard.Sub(s.changed) > reloadTime {
		next.Used = accepted
	}
	if !thorough && !changed && maps.Equal(next.Used, s.proven.Used) {
		return
	}
	s.proven = next
	text, err := json.Marshal(next)
	if err == nil {
		err = s.dir.Write(provenFile, string(text)+"\n")
	}
	if err != nil { // a full disk must not keep the server from starting
		s.log("failed to keep the settings that work: %v", err)
	}
}

// rollback undoes changes that have passed a trial, but with which the real server did not start.
// They may conflict with its data. It lasts until one of them is changed again.
type rollback struct {
	pgconf.Refusal
	failed, working pgconf.Choices
}

// rollBack has the next start use the settings with which a server ran last. If the failed start
// had those already, the changes are not at fault, and come back.
func (s *supervisor) rollBack(cause error) {
	last := s.review.Load()
	if last == nil || s.proven.Used == nil {
		return
	}
	next := *last
	keys := slices.DeleteFunc(last.accepted.Differences(s.proven.Used), func(key string) bool { return key == pgconf.RulesKey })
	if next.rollback = nil; last.rollback == nil && len(keys) > 0 {
		next.rollback = &rollback{pgconf.Refusal{Keys: keys, Reason: cause.Error()}, last.wanted, s.proven.Used}
	}
	s.review.Store(&next)
}

// blocksServer reports whether a refused line of postgresql.auto.conf harms a running server. The
// others stay until the next start, because further statements may complete them.
func blocksServer(r pgconf.Refusal) bool {
	name := pgconf.NameInKey(r.Keys[0])
	return !r.Kept && strings.HasPrefix(r.Keys[0], pgconf.FromAlter) && (strings.HasPrefix(r.Reason, "unrecognized") || r.Reason == tlsIsRequired ||
		slices.Contains(sessionLibraries, name) || strings.HasSuffix(name, "_auth_delay"))
}

// withoutRefused disables the refused lines of postgresql.auto.conf, which a server always reads,
// and restores their earlier values.
func (r *review) withoutRefused(text string, running bool) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		s, ok := pgconf.ParseLine(line)
		key := pgconf.FromAlter + s.Name
		at := slices.IndexFunc(r.refused, func(f pgconf.Refusal) bool { return slices.Contains(f.Keys, key) && (!running || blocksServer(f)) })
		earlier, had := r.accepted[key]
		switch {
		case !ok:
			b.WriteString(disabledMark + "a line of " + pgconf.AlteredFile + " is not applied (syntax error)\n# " + line)
		case at < 0 || s.Value != r.wanted[key] || had && s.Value == earlier:
			b.WriteString(line)
		default:
			if had {
				b.WriteString(pgconf.Line(postgres.Setting{Name: s.Name, Value: earlier}))
			}
			b.WriteString(disabledMark + strings.ReplaceAll(r.refused[at].String(), "\n", " ") + "\n# " + line)
		}
	}
	return b.String()
}
