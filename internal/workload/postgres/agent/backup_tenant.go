package agent

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file keeps two databases from sharing a repository.

const (
	// tenantFile says whose a repository is. A node of release 0.4.0 takes no backups without it.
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

// tenancy is all by which a database recognizes its repository.
type tenancy struct {
	tenant
	earlier []string // the epochs that it has succeeded
}

// hasWritten reports whether a stanza is that of the database's epoch, or of an earlier one.
func (t tenancy) hasWritten(stanza string) bool {
	return stanza == stanzaOf(t.Epoch) || slices.ContainsFunc(t.earlier, func(epoch string) bool { return stanza == stanzaOf(epoch) })
}

// continues reports whether a tenant is the same database, perhaps before a forced promotion.
func (t tenancy) continues(found tenant) bool {
	return found.Epoch == t.Epoch || found.System == t.System && found.Origin == t.Origin && found.Clone == t.Clone
}

// readTenantFile returns a zero tenant if the file is missing.
func (b backRest) readTenantFile(ctx context.Context) (found tenant, err error) {
	text, err := b.read(ctx, tenantFile)
	if text != "" && json.Unmarshal([]byte(text), &found) != nil {
		err = fmt.Errorf("the file %s in %s is damaged: delete it", tenantFile, b.repository.Location)
	}
	return found, err
}

// readTenant returns the database that has written last, or a zero one. Without the tenant file,
// it knows only the epoch.
func (b backRest) readTenant(ctx context.Context) (tenant, error) {
	found, err := b.readTenantFile(ctx)
	if err != nil || found.Epoch != "" {
		return found, err
	}
	c, err := b.catalog(ctx)
	if err != nil {
		return found, err
	}
	var newest int64
	for _, stanza := range slices.Sorted(maps.Keys(c.lastWAL)) {
		written, failed := b.lastWritten(ctx, c, stanza)
		if failed != nil {
			return tenant{}, failed
		}
		if written >= newest {
			newest, found.Epoch = written, strings.TrimPrefix(stanza, stanzaOf(""))
		}
	}
	return found, nil
}

// lastWritten returns when the last backup of a stanza began, or else when the stanza was created.
func (b backRest) lastWritten(ctx context.Context, c catalog, stanza string) (unixTime int64, err error) {
	if last := c.last(stanza, ""); last.Label != "" {
		return last.Began.Unix(), nil
	}
	files, err := b.list(ctx, "archive/"+stanza)
	return files["archive.info"].Time, err
}

// admit refuses the repository of another database. It returns the content of the tenant file.
// wasSetUp says that the repository cannot be new.
func (b backRest) admit(ctx context.Context, self tenancy, wasSetUp bool) (tenant, error) {
	found, err := b.readTenantFile(ctx)
	if err != nil || self.continues(found) {
		return found, err
	}
	files, err := b.list(ctx, "backup")
	stanzas := slices.Collect(maps.Keys(files))
	switch where := b.repository.Location; {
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

// setUp makes the repository ready for the backups and the WAL of a running primary.
func (b backRest) setUp(ctx context.Context, self tenancy, wasSetUp bool) (catalog, error) {
	found, err := b.admit(ctx, self, wasSetUp)
	if err != nil {
		return catalog{}, err
	}
	c, err := b.catalog(ctx)
	if err == nil && found != self.tenant {
		err = b.writeTenant(ctx, self)
	}
	if _, exists := c.lastWAL[b.stanza]; err == nil && !exists {
		_, err = b.ask(ctx, b.stanzaFlag(), "stanza-create")
	}
	return c, err
}

func (b backRest) writeTenant(ctx context.Context, self tenancy) error {
	text, _ := json.Marshal(self.tenant) //nolint:errchkjson // all fields can be encoded
	if err := b.write(ctx, tenantFile, string(text)); err != nil {
		return err
	}
	_, err := b.admit(ctx, self, true) // another database may have come at the same time
	return err
}
