package manifest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/archive"
	"clusd/clusdb/regf"
	"clusd/opnums/client"
)

// Backup holds the registry of a backup, and the objects in it with their secrets.
type Backup struct {
	*Saved
	Root *regf.Key

	origin archive.Manifest
}

// FromBackup reads the objects of a backup.
func FromBackup(a *archive.Archive) (*Backup, error) {
	if !a.Manifest.Has(archive.MemberHive) {
		return nil, fmt.Errorf("the backup has no member %s", archive.MemberHive)
	}
	root, err := regf.Read(a.Member(archive.MemberHive))
	if err != nil {
		return nil, err
	}
	saved, err := FromRegistry(root)
	if err != nil {
		return nil, err
	}
	sealed, err := a.Secrets()
	if err != nil {
		return nil, err
	}
	saved.AddSecrets(sealed)
	return &Backup{Saved: saved, Root: root, origin: a.Manifest}, nil
}

// CheckCluster returns an error unless the backup is of the connected cluster.
func (b *Backup) CheckCluster(c *client.Client) error {
	values, err := c.ValuesOf("")
	if err != nil {
		return err
	}
	at := slices.IndexFunc(values, func(v client.Value) bool { return strings.EqualFold(v.Name, "ClusterInstanceID") })
	if at < 0 {
		return errors.New("the cluster does not report its ID")
	}
	if err = b.origin.CheckCluster(values[at].Property().Text()); err != nil {
		return fmt.Errorf("%w; to copy its groups to this cluster, use clusctl import", err)
	}
	return nil
}
