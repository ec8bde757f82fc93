package agent

import (
	"math"
	"path/filepath"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

var storageProperties = []types.Property{
	types.Text(postgres.PropWALDirectory),
	{Name: postgres.PropArchiveBacklogLimit, Format: types.DWORD, Default: uint32(0), Max: math.MaxUint32},
}

// storageConfig is the part of the configuration that says where the files are, and how much
// room they may take.
type storageConfig struct {
	wal          string // the property WALDirectory, or ""
	backlogLimit uint64 // in bytes, or 0
}

func (c *config) parseStorage(p types.Properties) error {
	c.storage.backlogLimit = uint64(p.Number(postgres.PropArchiveBacklogLimit)) << 20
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
