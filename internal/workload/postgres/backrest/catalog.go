package backrest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

// Catalog is the content of a repository.
type Catalog struct {
	Backups []postgres.Backup      // the oldest first
	Ends    map[string]pgwal.Point // of the WAL that each backup needs, by label
	LastWAL map[string]string      // by stanza
	systems map[string]string      // by stanza; "" for a stanza that is partly deleted
	Details map[string]Details     // by label
}

// Details is what only the scheduler must know of a backup.
type Details struct {
	lastWAL    string   // that it needs
	references []string // the labels of the backups whose files it needs
	Notes      map[string]string
}

// Catalog lists the backups of all stanzas that clusd has made.
func (b Tool) Catalog(ctx context.Context) (Catalog, error) {
	text, err := b.Ask(ctx, "info", "--output=json")
	if err != nil {
		return Catalog{}, err
	}
	c, err := parseCatalog(text)
	if err != nil {
		return c, explainCatalog(err.Error(), b.Repository)
	}
	return c, nil
}

var undecrypted = regexp.MustCompile(`^\[(Crypto|Format|Checksum)Error\]`)

// explainCatalog words the failure to read a stanza. pgBackRest quotes the bytes that it has read.
func explainCatalog(said string, r postgres.Repository) error {
	const fixed = "a repository keeps its first passphrase, so a change needs an empty one"
	switch {
	case r.Passphrase == "" && strings.Contains(said, "Salted__"):
		return fmt.Errorf("%s is encrypted: give its passphrase; %s", r.Location, fixed)
	case r.Passphrase != "" && strings.Contains(said, "cipher header invalid"):
		return fmt.Errorf("%s has backups that are not encrypted: give a passphrase only with an empty repository", r.Location)
	case r.Passphrase != "" && undecrypted.MatchString(said):
		return fmt.Errorf("the passphrase does not decrypt %s: give the right one; %s", r.Location, fixed)
	}
	return errors.New(Cause(said, r))
}

// stanzaInfo is an element of the output of pgbackrest info.
type stanzaInfo struct {
	Name    string
	Archive []struct{ Max string }
	DB      []struct {
		Version string
		System  uint64 `json:"system-id"`
	}
	Repo []struct {
		Status struct {
			Code    int
			Message string
		}
	}
	Backup []struct {
		Label, Type  string
		Error        bool
		Reference    []string
		Annotation   map[string]string
		Archive, LSN struct{ Start, Stop string }
		Timestamp    struct{ Start, Stop int64 }
		Info         struct {
			Size       uint64
			Repository struct{ Delta uint64 }
		}
	}
}

var ownStanza = regexp.MustCompile(`^clusd-[0-9a-f]+$`)

func parseCatalog(text string) (Catalog, error) {
	const statusUnreadable = 99
	c := Catalog{Ends: map[string]pgwal.Point{}, LastWAL: map[string]string{}, systems: map[string]string{}, Details: map[string]Details{}}
	var stanzas []stanzaInfo
	text = strings.Map(func(r rune) rune { // a message may quote encrypted bytes without escapes
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text)
	if err := json.Unmarshal([]byte(text), &stanzas); err != nil {
		return c, fmt.Errorf("decode the list of backups: %w", err)
	}
	for _, s := range stanzas {
		own := ownStanza.MatchString(s.Name)
		if len(s.Repo) > 0 && s.Repo[0].Status.Code == statusUnreadable && (own || s.Name == "[invalid]") {
			return c, errors.New(s.Repo[0].Status.Message)
		}
		if own {
			c.systems[s.Name] = ""
		}
		if !own || len(s.DB) == 0 {
			continue
		}
		c.systems[s.Name] = strconv.FormatUint(s.DB[0].System, 10)
		if c.LastWAL[s.Name] = ""; len(s.Archive) > 0 {
			c.LastWAL[s.Name] = s.Archive[0].Max
		}
		for _, b := range s.Backup {
			c.Ends[b.Label] = pgwal.Point{Timeline: pgwal.TimelineOfFile(b.Archive.Stop), LSN: postgres.ParseLSN(b.LSN.Stop)}
			details := Details{b.Archive.Stop, b.Reference, map[string]string{}}
			maps.Copy(details.Notes, b.Annotation)
			c.Details[b.Label] = details
			c.Backups = append(c.Backups, postgres.Backup{
				Label: b.Label, Kind: b.Type, Stanza: s.Name, Major: int(pgdata.ParseNumber(s.DB[0].Version)),
				Began: time.Unix(b.Timestamp.Start, 0).UTC(), Ended: time.Unix(b.Timestamp.Stop+1, 0).UTC(), // it was rounded down
				Bytes: b.Info.Size, StoredBytes: b.Info.Repository.Delta, Damaged: b.Error, FirstWAL: b.Archive.Start,
				EndLSN: c.Ends[b.Label].LSN,
			})
		}
	}
	slices.SortStableFunc(c.Backups, func(a, b postgres.Backup) int { return a.Ended.Compare(b.Ended) })
	return c.Judged(), nil
}

// Of returns the backups of a stanza, the oldest first.
func (c Catalog) Of(stanza string) []postgres.Backup {
	return slices.DeleteFunc(slices.Clone(c.Backups), func(b postgres.Backup) bool { return b.Stanza != stanza })
}

// Last returns the newest backup of a stanza, or a zero one. The kind "" matches all.
func (c Catalog) Last(stanza, kind string) postgres.Backup {
	for _, b := range slices.Backward(c.Backups) {
		if b.Stanza == stanza && cmp.Or(kind, b.Kind) == b.Kind {
			return b
		}
	}
	return postgres.Backup{}
}
