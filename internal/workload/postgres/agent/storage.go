package agent

import (
	"path/filepath"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

var storageProperties = []types.Property{types.Text(postgres.PropWALDirectory)}

// storageConfig is the part of the configuration that says where the files are.
type storageConfig struct {
	wal string // the property WALDirectory, or ""
}

func (c *config) parseStorage(p types.Properties) error {
	wal := p.Text(postgres.PropWALDirectory)
	if wal == "" {
		return nil
	}
	if err := postgres.CheckWALDirectory(wal, c.dir); err != nil {
		return propertyError(postgres.PropWALDirectory, err)
	}
	c.storage.wal = filepath.Clean(wal)
	return nil
}
