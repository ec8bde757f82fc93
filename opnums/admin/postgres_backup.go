package admin

import (
	"cmp"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file has the operations on the backups of a database.

// SetDatabaseBackup turns the backups of a database on or off, or changes them. Every node must
// prove that it can use a new repository.
func (s *Session) SetDatabaseBackup(p postgres.BackupPolicy) error {
	if err := s.requireAll(); err != nil {
		return err
	}
	var values databaseValues
	if err := s.View(func(tx *registry.Tx) (failed error) {
		_, values, failed = s.openDatabase(tx, p.Name)
		return failed
	}); err != nil {
		return err
	}
	if !p.Off && strings.TrimSpace(cmp.Or(p.Repository.Location, values.text(postgres.PropBackupRepository))) == "" {
		return refusef(win32.ErrInvalidParameter, "database %q needs a repository: name a shared directory, or s3://BUCKET/PATH", p.Name)
	}
	list, err := policyProperties(&p)
	if err != nil {
		return err
	}
	if list == nil { // only the proof is repeated
		list = append(list, textProperty(postgres.PropBackupRepository, values.text(postgres.PropBackupRepository)))
	}
	return s.ChangeClone(clones.Change{Verb: clones.Update, Name: p.Name, Properties: list, Force: p.Force})
}

func policyProperties(p *postgres.BackupPolicy) (list []bulk.Property, err error) {
	if p.Off {
		for _, name := range repositoryProperties(postgres.ForBackup) {
			list = append(list, privateProperty(name, proplist.SyntaxSZ, nil))
		}
		return list, nil
	}
	texts := repositoryTexts(postgres.ForBackup, p.Repository)
	texts[postgres.PropBackupSchedule], texts[postgres.PropBackupFullSchedule] = p.Schedule, p.FullSchedule
	texts[postgres.PropBackupVerifySchedule], texts[postgres.PropBackupKeepTime] = p.VerifySchedule, p.KeepTime
	if list, err = givenTexts(texts); p.Keep != 0 {
		list = append(list, privateProperty(postgres.PropBackupKeep, proplist.SyntaxDWord, registry.EncodeDWord(p.Keep)))
	}
	return list, err
}

// setDatabaseBackup implements control.SetDatabaseBackup.
func setDatabaseBackup(s *Session, p postgres.BackupPolicy) (int, error) {
	return 1, s.SetDatabaseBackup(p)
}

func describePolicy(p *postgres.BackupPolicy) string {
	if p.Off {
		return "turn off the backups of database " + p.Name
	}
	return "set up the backups of database " + p.Name
}

// DatabaseBackups reads the list of backups from the repository of a database, which may be offline.
func (s *Session) DatabaseBackups(name string) (postgres.BackupList, error) {
	out := postgres.BackupList{Backups: []postgres.Backup{}}
	b, err := s.storedScope(name)
	if err != nil || b.config.Repository.Location == "" {
		return out, err
	}
	ctx, cancel := s.limitedContext(repositoryTimeout)
	defer cancel()
	list, err := b.listFromAny(ctx, b.config.Repository)
	return postgres.BackupList{
		Repository: b.config.Repository.Location, Backups: append(out.Backups, list...),
		Schedule:       cmp.Or(b.values.text(postgres.PropBackupSchedule), postgres.DefaultBackupSchedule),
		FullSchedule:   cmp.Or(b.values.text(postgres.PropBackupFullSchedule), postgres.DefaultBackupFullSchedule),
		VerifySchedule: cmp.Or(b.values.text(postgres.PropBackupVerifySchedule), postgres.DefaultBackupVerifySchedule),
		Keep:           cmp.Or(b.values.number(postgres.PropBackupKeep), postgres.DefaultBackupKeep),
		KeepTime:       b.values.text(postgres.PropBackupKeepTime),
	}, err
}

// BackUpDatabase begins a backup on the primary, or asks for its outcome. It waits a few seconds at
// most. A dry run checks only that there is a repository.
func (s *Session) BackUpDatabase(req postgres.BackupRequest) (answer postgres.BackupAnswer, err error) {
	s.ask("%s", describeBackupRequest(&req))
	if err = s.requireAll(); err != nil {
		return answer, err
	}
	b, err := s.storedScope(req.Name)
	if err == nil && b.config.Repository.Location == "" {
		err = errNoRepository(req.Name)
	}
	if err != nil || s.InDryRun() {
		return answer, err
	}
	ctx, cancel := s.limitedContext(repositoryTimeout)
	defer cancel()
	if answer = b.callPrimary(ctx, postgres.BackupCall{Action: postgres.BackUpNow, Token: req.Token, Full: req.Full}); answer.Fault != "" {
		err = refusef(win32.ErrInvalidState, "database %q was not backed up: %s", req.Name, answer.Fault)
	}
	return answer, err
}

func describeBackupRequest(req *postgres.BackupRequest) string { return "back up database " + req.Name }

func errNoRepository(name string) error {
	return refusef(win32.ErrInvalidState, "database %q has no repository for backups: see clusctl postgres backup set --help", name)
}
