package agent

import (
	"cmp"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backup"
	"clusd/resmon/types"
)

var backupProperties = func() []types.Property {
	list := []types.Property{
		{Name: postgres.PropBackupSchedule, Format: types.SZ, Default: postgres.DefaultBackupSchedule},
		{Name: postgres.PropBackupFullSchedule, Format: types.SZ, Default: postgres.DefaultBackupFullSchedule},
		{Name: postgres.PropBackupVerifySchedule, Format: types.SZ, Default: postgres.DefaultBackupVerifySchedule},
		{Name: postgres.PropBackupKeep, Format: types.DWORD, Default: uint32(postgres.DefaultBackupKeep), Min: 1, Max: postgres.MaxBackupKeep},
		types.Text(postgres.PropBackupKeepTime), types.Text(postgres.PropRestoreTime),
	}
	for _, field := range postgres.RepositoryFields {
		for _, use := range []string{postgres.ForBackup, postgres.ForRestore} {
			p := types.Text(use + field)
			p.Lines = field == postgres.FieldCA
			list = append(list, p)
		}
	}
	return list
}()

// parseBackup needs the rest of the configuration.
func (c *config) parseBackup(p types.Properties) (err error) {
	c.backup = backup.Settings{Clone: c.clone, Node: c.node, Port: c.port, BacklogLimit: c.storage.backlogLimit}
	c.backup.Keep = cmp.Or(p.Number(postgres.PropBackupKeep), postgres.DefaultBackupKeep)
	if c.backup.BackupConfig, err = postgres.ParseBackupConfig(p.Text); err != nil {
		return err
	}
	c.backup.Properties = c.savedProperties().Encode()
	return nil
}

// savedProperties returns what a restore on another cluster needs of the configuration.
func (c *config) savedProperties() *postgres.SavedProperties {
	p := &postgres.SavedProperties{
		AccessRules: c.rules, TLS: c.tls.mode, TLSNames: c.tls.names,
		BackupSchedule: c.backup.Schedule.Text(), BackupFullSchedule: c.backup.Full.Text(), BackupKeep: c.backup.Keep,
		BackupVerifySchedule: postgres.VerifyOff,
	}
	if c.backup.Verify.Every != 0 {
		p.BackupVerifySchedule = c.backup.Verify.Text()
	}
	if c.backup.KeepTime != 0 {
		p.BackupKeepTime = postgres.Schedule{Every: c.backup.KeepTime}.Text()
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
