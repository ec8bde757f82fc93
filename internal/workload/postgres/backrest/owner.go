package backrest

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"clusd/internal/api/postgres"
)

// This file keeps two databases from sharing a repository.

const (
	// ownerFile says whose a repository is. A node of release 0.4.0 takes no backups without it.
	ownerFile = "clusd.json"
	// OriginFile has a random text in a restored database, whose system identifier is the original's.
	OriginFile = "clusd.origin"
)

// RepositoryOwner identifies the database that writes to a repository.
type RepositoryOwner struct {
	Clone  string `json:"clone"`
	System string `json:"system"`
	Origin string `json:"origin,omitempty"`
	Epoch  string `json:"epoch"`
}

// Identity is all by which a database recognizes its repository.
type Identity struct {
	RepositoryOwner
	Earlier []string // the epochs that it has succeeded
}

// hasWritten reports whether a stanza is that of the database's epoch, or of an earlier one.
func (t Identity) hasWritten(stanza string) bool {
	return stanza == postgres.StanzaOf(t.Epoch) || slices.ContainsFunc(t.Earlier, func(epoch string) bool { return stanza == postgres.StanzaOf(epoch) })
}

// continues reports whether an owner is the same database, perhaps before a forced promotion.
func (t Identity) continues(found RepositoryOwner) bool {
	return found.Epoch == t.Epoch || found.System == t.System && found.Origin == t.Origin && found.Clone == t.Clone
}

// readOwnerFile returns a zero owner if the file is missing.
func (b Tool) readOwnerFile(ctx context.Context) (found RepositoryOwner, err error) {
	text, err := b.Read(ctx, ownerFile)
	if text != "" && json.Unmarshal([]byte(text), &found) != nil {
		err = fmt.Errorf("the file %s in %s is damaged: delete it", ownerFile, b.Repository.Location)
	}
	return found, err
}

// ReadOwner returns the database that has written last, or a zero one. Without the owner file,
// it knows only the epoch.
func (b Tool) ReadOwner(ctx context.Context) (RepositoryOwner, error) {
	found, err := b.readOwnerFile(ctx)
	if err != nil || found.Epoch != "" {
		return found, err
	}
	c, err := b.Catalog(ctx)
	if err != nil {
		return found, err
	}
	var newest int64
	for _, stanza := range slices.Sorted(maps.Keys(c.LastWAL)) {
		written, failed := b.lastWritten(ctx, c, stanza)
		if failed != nil {
			return RepositoryOwner{}, failed
		}
		if written >= newest {
			newest, found.Epoch = written, postgres.EpochOf(stanza)
		}
	}
	return found, nil
}

// lastWritten returns when the last backup of a stanza began, or else when the stanza was created.
func (b Tool) lastWritten(ctx context.Context, c Catalog, stanza string) (unixTime int64, err error) {
	if last := c.Last(stanza, ""); last.Label != "" {
		return last.Began.Unix(), nil
	}
	files, err := b.List(ctx, "archive/"+stanza)
	return files["archive.info"].Time, err
}

// Admit refuses the repository of another database. It returns the content of the owner file.
// wasSetUp says that the repository cannot be new.
func (b Tool) Admit(ctx context.Context, self Identity, wasSetUp bool) (RepositoryOwner, error) {
	found, err := b.readOwnerFile(ctx)
	if err != nil || self.continues(found) {
		return found, err
	}
	files, err := b.List(ctx, "backup")
	stanzas := slices.Collect(maps.Keys(files))
	switch where := b.Repository.Location; {
	case err != nil || slices.ContainsFunc(stanzas, self.hasWritten):
	case found.Epoch != "":
		err = fmt.Errorf("%s belongs to another database, named %q: give each database its own directory or path", where, found.Clone)
	case slices.ContainsFunc(stanzas, ownStanza.MatchString):
		err = fmt.Errorf("%s belongs to another database: give each database its own directory or path", where)
	case wasSetUp:
		err = fmt.Errorf("%s lacks the backups of this database: mount it, or turn backups off and on to start again", where)
	}
	return found, err
}

// SetUp makes the repository ready for the backups and the WAL of a running primary.
func (b Tool) SetUp(ctx context.Context, self Identity, wasSetUp bool) (Catalog, error) {
	found, err := b.Admit(ctx, self, wasSetUp)
	if err != nil {
		return Catalog{}, err
	}
	c, err := b.Catalog(ctx)
	if len(c.Of(b.Stanza)) == 0 {
		if removed, failed := b.removeHalfMadeStanza(ctx); failed != nil {
			return c, cmp.Or(err, failed)
		} else if removed {
			c, err = b.Catalog(ctx)
		}
	}
	if err == nil && found != self.RepositoryOwner {
		err = b.writeOwner(ctx, self)
	}
	if _, exists := c.LastWAL[b.Stanza]; err == nil && !exists {
		_, err = b.Ask(ctx, b.StanzaFlag(), "stanza-create")
	}
	return c, err
}

// removeHalfMadeStanza removes what an interrupted stanza-create has left, which pgBackRest neither
// completes nor repeats. It spares a stanza that has anything but its lists.
func (b Tool) removeHalfMadeStanza(ctx context.Context) (removed bool, err error) {
	parts := []string{"archive", "backup"}
	begun, whole := false, true
	for _, part := range parts {
		files, failed := b.List(ctx, part+"/"+b.Stanza)
		if failed != nil {
			return false, failed
		}
		delete(files, ".")
		for name := range files {
			if !strings.HasPrefix(name, part+".info") {
				return false, nil
			}
		}
		begun, whole = begun || len(files) > 0, whole && files[part+".info"].Size > 0
	}
	if !begun || whole {
		return false, nil
	}
	for _, part := range parts {
		if err = b.RemoveTree(ctx, part+"/"+b.Stanza); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (b Tool) writeOwner(ctx context.Context, self Identity) error {
	text, _ := json.Marshal(self.RepositoryOwner) //nolint:errchkjson // all fields can be encoded
	if err := b.Write(ctx, ownerFile, string(text)); err != nil {
		return err
	}
	_, err := b.Admit(ctx, self, true) // another database may have come at the same time
	return err
}
