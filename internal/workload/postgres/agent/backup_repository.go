package agent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
)

const (
	// tenantFile says whose a repository is.
	tenantFile = "clusd.json"
	// originFile has a random text in a restored database, whose system identifier is the original's.
	originFile = "clusd.origin"
)

// tenant identifies the database that writes to a repository.
type tenant struct {
	Clone  string `json:"clone"`
	System string `json:"system"`
	Origin string `json:"origin,omitempty"`
	Epoch  string `json:"epoch"`
}

func (s *supervisor) tenant(now *situation) (tenant, error) {
	origin, err := s.dir.read(originFile)
	return tenant{strings.ToLower(now.config.clone), now.record.System, origin, now.record.Epoch}, ignoreMissing(err)
}

// read returns a small file of the repository, or "" if it is missing.
func (b backRest) read(ctx context.Context, name string) (string, error) {
	text, err := b.ask(ctx, "", "repo-get", "--ignore-missing", name)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		return "", nil
	}
	return text, err
}

func (b backRest) readTenant(ctx context.Context) (found tenant, err error) {
	text, err := b.read(ctx, tenantFile)
	if text != "" && json.Unmarshal([]byte(text), &found) != nil {
		err = fmt.Errorf("the file %s in %s is damaged", tenantFile, b.repository.Location)
	}
	return found, err
}

// admit refuses the repository of another database. It returns the tenant, which is zero for a new
// repository. wasSetUp says that it cannot be new.
func (b backRest) admit(ctx context.Context, self tenant, wasSetUp bool) (found tenant, err error) {
	found, err = b.readTenant(ctx)
	switch where := b.repository.Location; {
	case err != nil || found.Epoch == "" && !wasSetUp:
	case found.Epoch == "":
		err = fmt.Errorf("%s lacks the backups of this database: mount it, or turn backups off and on to begin anew", where)
	case found.Epoch != self.Epoch && (found.System != self.System || found.Origin != self.Origin || found.Clone != self.Clone):
		err = fmt.Errorf("%s belongs to another database, named %q: give each database its own directory or path", where, found.Clone)
	}
	return found, err
}

// setUp makes the repository ready for the backups and the WAL of a running primary.
func (b backRest) setUp(ctx context.Context, self tenant, wasSetUp bool) (catalog, error) {
	found, err := b.admit(ctx, self, wasSetUp)
	if err == nil && found != self {
		text, _ := json.Marshal(self) //nolint:errchkjson // all fields can be encoded
		if _, err = b.ask(ctx, string(text), "repo-put", tenantFile); err == nil {
			_, err = b.admit(ctx, self, true) // another database may have come at the same time
		}
	}
	if err != nil {
		return catalog{}, err
	}
	c, err := b.catalog(ctx)
	if _, exists := c.lastWAL[b.stanza]; err == nil && !exists {
		_, err = b.ask(ctx, "", b.stanzaFlag(), "stanza-create")
	}
	return c, err
}

// catalog is the content of a repository.
type catalog struct {
	backups []postgres.Backup // the oldest first
	ends    map[string]point  // of the WAL that each backup needs, by label
	lastWAL map[string]string // by stanza
}

func (b backRest) catalog(ctx context.Context) (catalog, error) {
	text, err := b.ask(ctx, "", "info", "--output=json")
	if err != nil {
		return catalog{}, err
	}
	c, err := parseCatalog(text)
	if err != nil {
		return c, errors.New(backRestCause(err.Error(), b.repository))
	}
	return c, nil
}

// stanzaInfo is an element of the output of pgbackrest info.
type stanzaInfo struct {
	Name    string
	Archive []struct{ Max string }
	DB      []struct{ Version string }
	Repo    []struct {
		Status struct {
			Code    int
			Message string
		}
	}
	Backup []struct {
		Label, Type  string
		Error        bool
		Archive, LSN struct{ Start, Stop string }
		Timestamp    struct{ Start, Stop int64 }
		Info         struct {
			Size       uint64
			Repository struct{ Delta uint64 }
		}
	}
}

var ownStanza = regexp.MustCompile(`^clusd-[0-9a-f]+$`)

func parseCatalog(text string) (catalog, error) {
	const statusUnreadable = 99
	c := catalog{ends: map[string]point{}, lastWAL: map[string]string{}}
	var stanzas []stanzaInfo
	if err := json.Unmarshal([]byte(text), &stanzas); err != nil {
		return c, fmt.Errorf("decode the list of backups: %w", err)
	}
	for _, s := range stanzas {
		own := ownStanza.MatchString(s.Name)
		if len(s.Repo) > 0 && s.Repo[0].Status.Code == statusUnreadable && (own || s.Name == "[invalid]") {
			return c, errors.New(s.Repo[0].Status.Message)
		}
		if !own || len(s.DB) == 0 {
			continue
		}
		if c.lastWAL[s.Name] = ""; len(s.Archive) > 0 {
			c.lastWAL[s.Name] = s.Archive[0].Max
		}
		for _, b := range s.Backup {
			c.ends[b.Label] = point{timelineOfFile(b.Archive.Stop), parseLSN(b.LSN.Stop)}
			c.backups = append(c.backups, postgres.Backup{
				Label: b.Label, Kind: b.Type, Stanza: s.Name, Major: int(number(s.DB[0].Version)),
				Began: time.Unix(b.Timestamp.Start, 0).UTC(), Ended: time.Unix(b.Timestamp.Stop+1, 0).UTC(), // it was rounded down
				Bytes: b.Info.Size, StoredBytes: b.Info.Repository.Delta, Damaged: b.Error, FirstWAL: b.Archive.Start,
			})
		}
	}
	slices.SortStableFunc(c.backups, func(a, b postgres.Backup) int { return a.Ended.Compare(b.Ended) })
	return c, nil
}

// last returns the newest backup of a stanza, or a zero one. The kind "" matches all.
func (c catalog) last(stanza, kind string) postgres.Backup {
	for _, b := range slices.Backward(c.backups) {
		if b.Stanza == stanza && cmp.Or(kind, b.Kind) == b.Kind {
			return b
		}
	}
	return postgres.Backup{}
}
