package client

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"clusd/internal/api/control"
	"clusd/opnums/win32"
)

// Maintenance names the objects that were put into maintenance mode, in sorted order. It does not
// list those that only have the mode from their group or the cluster.
type Maintenance = control.Maintenance

// InMaintenance returns the objects that are in maintenance mode. It returns none if the server
// does not support the question.
func (c *Client) InMaintenance() (m Maintenance, err error) {
	out, err := c.Cluster().Control(control.ListMaintenance, nil)
	if errors.Is(err, invalidFunction) {
		return m, nil
	}
	if err != nil {
		return m, err
	}
	if err = json.Unmarshal(out, &m); err != nil {
		return m, fmt.Errorf("decode the objects in maintenance mode: %w", err)
	}
	return m, nil
}

// SetMaintenance turns the maintenance mode of a resource, a group or the cluster on or off. In
// that mode the cluster checks, restarts and moves nothing by itself. If the cluster does not
// support it, a disk gets the mode of Object.Maintenance instead.
func (o *Object) SetMaintenance(on bool) error {
	_, err := o.Control(control.SetMaintenance, encodeMode(on))
	if !errors.Is(err, invalidFunction) && !errors.Is(err, win32.ErrClusterUpgradeIncompatible) {
		return err
	}
	if o.Class == Resources {
		if diskErr := o.Maintenance(on); !errors.Is(diskErr, errNoMaintenance) {
			return diskErr
		}
	}
	return fmt.Errorf("maintenance mode needs a current version of clusd on every node: %w", err)
}

func encodeMode(on bool) []byte {
	var word uint32
	if on {
		word = 1
	}
	return binary.LittleEndian.AppendUint32(nil, word)
}

var errNoMaintenance error = reworded{invalidFunction, "only disks can be in maintenance (ERROR_INVALID_FUNCTION, 1): for other types use clusctl resource maintenance, which needs clusd"}

// InMaintenance reports whether a disk is in maintenance mode. For other objects, see
// Client.InMaintenance.
func (o *Object) InMaintenance() (bool, error) {
	b, err := o.Control(0x1e1, nil)
	if err == invalidFunction { //nolint:errorlint // as Control returns it
		return false, errNoMaintenance
	}
	return len(b) > 0 && b[0] != 0, err
}

// Maintenance turns the maintenance mode that [MS-CMRP] defines for a disk on or off. That mode only
// suspends the disk's health checks; see SetMaintenance.
func (o *Object) Maintenance(on bool) error {
	_, err := o.Control(0x4001e6, encodeMode(on)) // CLUS_MAINTENANCE_MODE_INFO ([MS-CMRP] 2.2.3.14)
	if errors.Is(err, invalidFunction) {
		return errNoMaintenance
	}
	return reword(err, invalidState, "only a disk that is online can be put into maintenance (ERROR_INVALID_STATE, 5023): an offline disk is not monitored")
}
