package httpapi

import (
	"bytes"
	"net/http"

	"clusd/clusdb/archive"
	"clusd/internal/frontend/manifest"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Limits of an uploaded backup, in bytes. The node holds it in memory.
const (
	maxRestoreBody    = 16 << 20
	maxUnpackedBackup = 64 << 20
)

// openBackup reads an uploaded backup.
func openBackup(data []byte) (*manifest.Backup, error) {
	contents, err := archive.Verify(data) // unlike Read, it keeps no member
	if err != nil {
		return nil, invalid("archive takes an unencrypted backup in base64: %v", err)
	}
	var size int64
	for _, member := range contents.Members {
		size += member.Size
	}
	if size > maxUnpackedBackup {
		return nil, newError(http.StatusRequestEntityTooLarge, win32.ErrInvalidParameter,
			"the backup unpacks to more than %d MiB: use clusctl backup", maxUnpackedBackup>>20)
	}
	a, err := archive.Read(bytes.NewReader(data))
	if err != nil {
		return nil, invalid("read the backup: %v", err)
	}
	b, err := manifest.FromBackup(a)
	if err != nil {
		return nil, invalid("read the backup: %v", err)
	}
	return b, nil
}

// backupDiff is the schema BackupDiff.
type backupDiff struct {
	Differences []manifest.Difference `json:"differences"`
	Notes       []string              `json:"notes"`
}

func diffBackup(c *call) (any, error) {
	var in struct {
		Archive []byte
		Names   []string
	}
	if err := c.decodeAtMost(&in, maxRestoreBody); err != nil {
		return nil, err
	}
	var out backupDiff
	compare := func(rpc *client.Client) error {
		b, err := openBackup(in.Archive)
		if err != nil {
			return err
		}
		if err = b.CheckCluster(rpc); err != nil {
			return err
		}
		differences, notes, err := b.Diff(rpc, in.Names)
		out = backupDiff{append([]manifest.Difference{}, differences...), append([]string{}, notes...)}
		return err
	}
	err := c.holding(c.s.plans.readers, func() error { return c.withClient(c.ctx, compare) })
	return &out, fromClient(err)
}

func restoreObjects(c *call) (any, error) {
	var in struct {
		Archive []byte
		manifest.Selection
	}
	var b *manifest.Backup
	return c.servePlan(planRequest{
		read: func() error { return c.decodeAtMost(&in, maxRestoreBody) },
		parse: func() (err error) {
			if len(in.Groups)+len(in.Resources) == 0 && !in.ClusterProperties {
				return invalid("say what to restore: any of groups, resources and clusterProperties")
			}
			b, err = openBackup(in.Archive)
			return err
		},
		plan: func(rpc *client.Client) ([]manifest.Step, []string, error) {
			if err := b.CheckCluster(rpc); err != nil {
				return nil, nil, err
			}
			return b.PlanRestore(rpc, in.Selection)
		},
	})
}
