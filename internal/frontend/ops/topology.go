package ops

import (
	"encoding/json"
	"errors"

	"clusd/internal/api/control"
	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/internal/api/topology"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// MoveIgnoreStatus is CLUSAPI_GROUP_MOVE_IGNORE_RESOURCE_STATUS ([MS-CMRP] 3.1.4.2.131).
const MoveIgnoreStatus = 1

// MoveReturnOnError is CLUSAPI_GROUP_MOVE_RETURN_TO_SOURCE_NODE_ON_ERROR ([MS-CMRP] 3.1.4.2.131).
const MoveReturnOnError = 2

// MoveIgnoreAffinity is CLUSAPI_GROUP_MOVE_IGNORE_AFFINITY_RULE ([MS-CMRP] 3.1.4.2.131).
const MoveIgnoreAffinity = 0x20

// ErrNoTopology means that the server is Windows or an older clusd.
var ErrNoTopology = errors.New("the server does not offer affinity rules and fault domains to clusctl: it needs a newer version of clusd")

// Topology returns the affinity rules and fault domains.
func Topology(c *client.Client) (*topology.Config, error) {
	config := new(topology.Config)
	err := Call(c, control.ReadTopology, control.None{}, &config)
	if err != nil {
		return nil, IfUnsupported(err, ErrNoTopology)
	}
	return config, nil
}

// ChangeTopology sends a change. A refusal is only a status; CheckTopology gives its reason.
func ChangeTopology(c *client.Client, change *topology.Change) error {
	in, err := json.Marshal(change)
	if err == nil {
		_, err = c.Cluster().Control(control.ChangeTopology.Code, in)
	}
	return err
}

// CheckTopology validates a change as the server would, and returns the resulting configuration.
func CheckTopology(c *client.Client, change *topology.Change) (*topology.Config, error) {
	now, err := Topology(c)
	if err != nil {
		return nil, err
	}
	known := map[string]string{}
	if len(change.Rules) > 0 {
		groups, listErr := c.GroupList()
		if listErr != nil {
			return nil, listErr
		}
		for i := range groups {
			known[names.Fold(groups[i].Name)], known[names.Fold(groups[i].ID)] = groups[i].Name, groups[i].Name
		}
	}
	next, err := now.Apply(change, func(name string) string { return known[names.Fold(name)] })
	refusal, refused := errors.AsType[*reason.Error](err)
	switch {
	case !refused:
		return next, err
	case client.Status(refusal.Status).NotFound():
		return nil, exit.With(exit.NotFound, err)
	case refusal.Status == win32.ErrInvalidName, refusal.Status == win32.ErrInvalidParameter:
		return nil, exit.With(exit.Usage, err)
	}
	return nil, exit.With(exit.Failure, err)
}

// TopologyChanger returns a function that validates and sends a change, and that is safe to retry.
// If a response was lost and the change is no longer valid, the first attempt has made it.
func TopologyChanger(change *topology.Change) func(c *client.Client) error {
	lost := false
	return func(c *client.Client) error {
		_, err := CheckTopology(c, change)
		if _, refused := errors.AsType[*reason.Error](err); refused && lost {
			return nil
		}
		if err == nil {
			err = ChangeTopology(c, change)
			lost = lost || InDoubt(c, err)
		}
		return err
	}
}
