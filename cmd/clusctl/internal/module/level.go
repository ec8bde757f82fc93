package module

import (
	"encoding/binary"
	"errors"
	"fmt"

	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// The controls of the functional level, and the operations of upgradeVersion.
const (
	isReadyForUpgrade = 0xd5
	upgradeVersion    = 0x4000ce

	upgradeCheck   = 1
	upgradePerform = 2
)

// LevelCanRise reports whether all nodes support the next functional level. It is an error if only
// some do.
func LevelCanRise(c *client.Client, _ *struct{}) (bool, error) {
	if _, err := c.Cluster().Control(upgradeVersion, binary.LittleEndian.AppendUint32(nil, upgradeCheck)); err != nil {
		return false, err
	}
	_, err := c.Cluster().Control(isReadyForUpgrade, nil)
	if errors.Is(err, win32.ErrClusterUpgradeIncompatible) {
		return false, nil
	}
	return err == nil, err
}

// RaiseLevel raises the functional level by one if it still is r.From, so it is safe to repeat.
func RaiseLevel(c *client.Client, r *struct{ From uint32 }) (any, error) {
	level, err := c.Cluster().Told("ClusterFunctionalLevel")
	if err == nil && level == fmt.Sprint(r.From) {
		_, err = c.Cluster().Control(upgradeVersion, binary.LittleEndian.AppendUint32(nil, upgradePerform))
	}
	return nil, err
}
