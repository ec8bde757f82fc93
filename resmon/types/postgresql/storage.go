package postgresql

import "clusd/resmon/types"

var storageProperties []types.Property

// storageConfig is the part of the configuration that says where the files are.
type storageConfig struct{}

func (c *config) parseStorage(types.Properties) error { return nil }
