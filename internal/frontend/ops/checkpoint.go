package ops

import (
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// AddCheckpoint returns a Repeatable action that makes the named path a checkpoint of a resource.
func AddCheckpoint() Action {
	return Repeatable(win32.ErrAlreadyExists, func(_ *client.Client, o *client.Object, args []string) error {
		if err := CheckCheckpoint(args[0]); err != nil {
			return err
		}
		return o.AddCheckpoint(client.AddRegistryCheckpoint, args[0])
	})
}
