package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
)

// This file keeps the properties of a clone in its repository, as an annotation of a backup.

// keepProperties notes the properties on the newest full backup, which expires last. It runs no
// program if they are there. Only the scheduler may call it, because an annotation and a backup
// exclude each other.
func keepProperties(ctx context.Context, now *situation, b backrest.Tool, c backrest.Catalog) error {
	label, encoded := c.Last(b.Stanza, "full").Label, now.config.Properties
	if label == "" || c.Details[label].Notes[backrest.NoteProperties] == encoded {
		return nil
	}
	if len(encoded) > postgres.MaxSavedProperties {
		return fmt.Errorf("its properties are not in the repository, because they have more than %d KiB", postgres.MaxSavedProperties*3/4>>10)
	}
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	// All accounts could read a command line, and a parameter may be confidential.
	with := b
	with.Options = append(slices.Clip(b.Options), "annotation="+backrest.NoteProperties+"="+encoded)
	err := with.Configure()
	if err == nil {
		_, err = with.Ask(ctx, b.StanzaFlag(), "annotate", "--set="+label)
	}
	if err = errors.Join(err, b.Configure()); err != nil {
		return fmt.Errorf("it cannot keep its properties in the repository: %w", err)
	}
	return nil
}

// AnswerReadProperties carries out postgres.ReadProperties.
func AnswerReadProperties(ctx context.Context, call postgres.BackupCall) []byte {
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-pgclient.AskTime)
	defer cancel()
	c, err := readCatalog(ctx, call)
	answer := postgres.PropertiesAnswer{Saved: c.Properties()}
	if err != nil {
		answer = postgres.PropertiesAnswer{Fault: err.Error()}
	}
	out, _ := json.Marshal(answer) //nolint:errchkjson // all fields can be encoded
	return out
}

func readCatalog(ctx context.Context, call postgres.BackupCall) (backrest.Catalog, error) {
	owner, err := pgdata.FindAccount(call.User)
	if err != nil {
		return backrest.Catalog{}, err
	}
	b := backrest.Tool{Work: pgdata.NewDirectory(string(pgdata.RunDirectoryOf("call-"+pgdata.NewID())), owner), Repository: call.Repository}
	defer os.RemoveAll(b.Work.Path()) //nolint:errcheck // it ends with a reboot at the latest
	if err = b.Work.Renew(); err != nil {
		return backrest.Catalog{}, err
	}
	if err = b.Prepare(ctx, 0); err != nil {
		return backrest.Catalog{}, err
	}
	return b.Catalog(ctx)
}
