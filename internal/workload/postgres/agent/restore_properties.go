package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
)

// This file keeps the properties of a clone in its repository, as an annotation of a backup.

// keepProperties notes the properties on the newest full backup, which expires last. It runs no
// program if they are there. Only the scheduler may call it, because an annotation and a backup
// exclude each other.
func keepProperties(ctx context.Context, now *backupView, b backRest, c catalog) error {
	label, encoded := c.last(b.stanza, "full").Label, now.config.properties
	if label == "" || c.details[label].notes[noteProperties] == encoded {
		return nil
	}
	if len(encoded) > postgres.MaxSavedProperties {
		return fmt.Errorf("its properties are not in the repository, because they have more than %d KiB", postgres.MaxSavedProperties*3/4>>10)
	}
	ctx, cancel := context.WithTimeout(ctx, visitTime)
	defer cancel()
	// All accounts could read a command line, and a parameter may be confidential.
	with := b
	with.options = append(slices.Clip(b.options), "annotation="+noteProperties+"="+encoded)
	err := with.configure()
	if err == nil {
		_, err = with.ask(ctx, b.stanzaFlag(), "annotate", "--set="+label)
	}
	if err = errors.Join(err, b.configure()); err != nil {
		return fmt.Errorf("it cannot keep its properties in the repository: %w", err)
	}
	return nil
}

// answerReadProperties carries out postgres.ReadProperties.
func answerReadProperties(ctx context.Context, call postgres.BackupCall) []byte {
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-pgclient.AskTime)
	defer cancel()
	c, err := readCatalog(ctx, call)
	answer := postgres.PropertiesAnswer{Saved: c.properties()}
	if err != nil {
		answer = postgres.PropertiesAnswer{Fault: err.Error()}
	}
	out, _ := json.Marshal(answer) //nolint:errchkjson // all fields can be encoded
	return out
}

func readCatalog(ctx context.Context, call postgres.BackupCall) (catalog, error) {
	owner, err := pgdata.FindAccount(call.User)
	if err != nil {
		return catalog{}, err
	}
	b := backRest{work: pgdata.NewDirectory(string(pgdata.RunDirectoryOf("call-"+pgdata.NewID())), owner), repository: call.Repository}
	defer os.RemoveAll(b.work.Path()) //nolint:errcheck // it ends with a reboot at the latest
	if err = b.work.Renew(); err != nil {
		return catalog{}, err
	}
	if err = b.prepare(ctx, 0); err != nil {
		return catalog{}, err
	}
	return b.catalog(ctx)
}
