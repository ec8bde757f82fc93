package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"clusd/internal/api/postgres"
)

// This file keeps the properties of a clone in its repository, as an annotation of a backup.

const noteProperties = "clusd-properties"

// savedProperties returns what a restore on another cluster needs of the configuration.
func (c *config) savedProperties() *postgres.SavedProperties {
	p := &postgres.SavedProperties{
		AccessRules: c.rules, TLS: c.tls.mode, TLSNames: c.tls.names,
		BackupSchedule: c.backup.Schedule.Text(), BackupFullSchedule: c.backup.Full.Text(), BackupKeep: c.backup.keep,
		BackupVerifySchedule: postgres.VerifyOff,
	}
	if c.backup.Verify.Every != 0 {
		p.BackupVerifySchedule = c.backup.Verify.Text()
	}
	if c.strict {
		p.Durability = postgres.Strict
	}
	for _, network := range c.allow {
		p.Allow = append(p.Allow, network.String())
	}
	for _, s := range c.parameters {
		p.AddParameter(s)
	}
	for name, secret := range map[string]string{
		postgres.PropPassword: c.password, postgres.PropOwnerPassword: c.application.password, postgres.PropTLSSecret: c.tls.secret,
	} {
		if secret != "" {
			p.Secrets = append(p.Secrets, name)
		}
	}
	slices.Sort(p.Secrets)
	return p
}

// keepProperties notes the properties on the newest full backup, which expires last. It runs no
// program if they are there. Only the scheduler may call it, because an annotation and a backup
// exclude each other.
func (*supervisor) keepProperties(ctx context.Context, now *situation, b backRest, c catalog) error {
	label, encoded := c.last(b.stanza, "full").Label, now.config.savedProperties().Encode()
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

// properties returns the newest properties, or "". A text that is too long is cut, but stays so.
func (c catalog) properties() string {
	for _, b := range slices.Backward(c.backups) {
		if encoded := c.details[b.Label].notes[noteProperties]; encoded != "" {
			return encoded[:min(len(encoded), postgres.MaxSavedProperties+1)]
		}
	}
	return ""
}

// answerReadProperties carries out postgres.ReadProperties.
func answerReadProperties(ctx context.Context, call postgres.BackupCall) []byte {
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-askTime)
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
	owner, err := findAccount(call.User)
	if err != nil {
		return catalog{}, err
	}
	b := backRest{work: directory{string(runDirectoryOf("call-" + newID())), owner}, repository: call.Repository}
	defer os.RemoveAll(b.work.path) //nolint:errcheck // it ends with a reboot at the latest
	if err = b.work.renew(); err != nil {
		return catalog{}, err
	}
	if err = b.prepare(ctx, 0); err != nil {
		return catalog{}, err
	}
	return b.catalog(ctx)
}
