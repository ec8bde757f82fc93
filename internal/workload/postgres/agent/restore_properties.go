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

const propertiesKey = "clusd-properties"

// keptProperties says what a primary has last found in its repository, or stored there.
type keptProperties struct {
	run, place string
	full       string // the label of the newest full backup
	encoded    string
}

// savedProperties returns what a restore on another cluster needs of the configuration.
func (c *config) savedProperties() *postgres.SavedProperties {
	p := &postgres.SavedProperties{
		AccessRules: c.rules, TLS: c.tls.mode, TLSNames: c.tls.names,
		BackupSchedule: c.backup.Schedule.Text(), BackupFullSchedule: c.backup.Full.Text(), BackupKeep: c.backup.keep,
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

// keepProperties stores the properties if they have changed, or if their backup will expire before
// the newest does. Otherwise it runs no program. Only the scheduler may call it, because an
// annotation and a backup exclude each other.
func (s *supervisor) keepProperties(ctx context.Context, now *situation, b backRest, c catalog) error {
	full := c.last(b.stanza, "full")
	want := keptProperties{now.report.Run, b.repository.Place(), full.Label, now.config.savedProperties().Encode()}
	if full.Label == "" || want == s.backups.restore.properties {
		return nil
	}
	if len(want.encoded) > postgres.MaxSavedProperties {
		return fmt.Errorf("its properties are too large for the repository: shorten them to %d KiB", postgres.MaxSavedProperties*3/4>>10)
	}
	ctx, cancel := context.WithTimeout(ctx, visitTime)
	defer cancel()
	found, err := b.readProperties(ctx)
	if err == nil && (found.encoded != want.encoded || found.stanza != b.stanza || found.label != full.Label) {
		err = b.annotateProperties(ctx, full.Label, want.encoded)
	}
	if err != nil {
		return fmt.Errorf("it cannot keep its properties in the repository: %w", err)
	}
	s.backups.restore.properties = want
	return nil
}

// annotateProperties passes the annotation in the configuration. A command line is short, and open
// to all accounts.
func (b backRest) annotateProperties(ctx context.Context, label, encoded string) error {
	with := b
	with.options = append(slices.Clip(b.options), "annotation="+propertiesKey+"="+encoded)
	err := with.configure()
	if err == nil {
		_, err = with.ask(ctx, "", b.stanzaFlag(), "annotate", "--set="+label)
	}
	return errors.Join(err, b.configure())
}

// foundProperties are the newest properties in a repository. They are zero if it has none.
type foundProperties struct{ stanza, label, encoded string }

func (b backRest) readProperties(ctx context.Context) (foundProperties, error) {
	text, err := b.ask(ctx, "", "info", "--output=json")
	if err != nil {
		return foundProperties{}, err
	}
	return parseProperties(text)
}

// parseProperties reads the output of pgbackrest info.
func parseProperties(text string) (found foundProperties, err error) {
	var stanzas []struct {
		Name   string
		Backup []struct {
			Label      string
			Annotation map[string]string
			Timestamp  struct{ Stop int64 }
		}
	}
	if err = json.Unmarshal([]byte(text), &stanzas); err != nil {
		return found, fmt.Errorf("decode the list of backups: %w", err)
	}
	var newest int64
	for _, s := range stanzas {
		for _, b := range s.Backup {
			if encoded := b.Annotation[propertiesKey]; encoded != "" && ownStanza.MatchString(s.Name) && b.Timestamp.Stop >= newest {
				found, newest = foundProperties{s.Name, b.Label, encoded}, b.Timestamp.Stop
			}
		}
	}
	return found, nil
}

// answerReadProperties carries out postgres.ReadProperties.
func answerReadProperties(ctx context.Context, call postgres.BackupCall) []byte {
	ctx, cancel := context.WithTimeout(ctx, postgres.BackupCallTime-askTime)
	defer cancel()
	var answer postgres.PropertiesAnswer
	if found, err := readPropertiesFor(ctx, call); err != nil {
		answer.Fault = err.Error()
	} else { // what is too long stays so, and DecodeProperties refuses it
		answer.Saved = found.encoded[:min(len(found.encoded), postgres.MaxSavedProperties+1)]
	}
	out, _ := json.Marshal(answer) //nolint:errchkjson // all fields can be encoded
	return out
}

func readPropertiesFor(ctx context.Context, call postgres.BackupCall) (foundProperties, error) {
	owner, err := findAccount(call.User)
	if err != nil {
		return foundProperties{}, err
	}
	b := backRest{work: directory{string(runDirectoryOf("call-" + newID())), owner}, repository: call.Repository}
	defer os.RemoveAll(b.work.path) //nolint:errcheck // it ends with a reboot at the latest
	if err = b.work.renew(); err != nil {
		return foundProperties{}, err
	}
	if err = b.prepare(ctx, 0); err != nil {
		return foundProperties{}, err
	}
	return b.readProperties(ctx)
}
