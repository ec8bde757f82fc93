package client

import (
	"errors"

	"clusd/internal/api/control"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// The function numbers of CLUSCTL_RESOURCE_{GET,ADD,DELETE}_REGISTRY_CHECKPOINT(S).
const (
	getCheckpoints = 0xa9

	AddRegistryCheckpoint = 0x4000a2 // for AddCheckpoint
	deleteCheckpoint      = 0x4000a6
)

// Checkpoints lists the files and directories that follow the resource to other nodes. On Windows
// they are registry keys.
func (o *Object) Checkpoints() ([]string, error) { return o.Texts(getCheckpoints) }

// AddCheckpoint makes a file or directory follow the resource to other nodes.
func (o *Object) AddCheckpoint(function uint32, path string) error {
	err := o.Tell(function, path)
	if errors.Is(err, win32.ErrAlreadyExists) {
		return reword(err, Status(win32.ErrAlreadyExists), "the path is or overlaps a checkpoint of this or another resource (ERROR_ALREADY_EXISTS, 183)")
	}
	if err != nil {
		return o.explain(control.ExplainCheckpoint, proplist.AppendText(nil, path), err)
	}
	return nil
}

// CheckpointObjection asks the resource's node why a path cannot be a checkpoint. It returns "" if
// the path can be one, or if the server cannot tell.
func (o *Object) CheckpointObjection(path string) (string, error) {
	b, err := o.Control(control.ExplainCheckpoint, proplist.AppendText(nil, path))
	if s, ok := statusOf(err); ok && (s == invalidFunction || s == accessDenied) {
		return "", nil
	}
	return text(b), err
}

// RemoveCheckpoint stops replicating a file or directory. The files stay where they are.
func (o *Object) RemoveCheckpoint(path string) error {
	return reword(o.Tell(deleteCheckpoint, path), Status(win32.ErrFileNotFound), "it has no such checkpoint (ERROR_FILE_NOT_FOUND, 2)")
}
