package client

import (
	"fmt"

	"clusd/internal/api/names"
	"clusd/opnums/win32"
)

// CheckName returns ERROR_INVALID_NAME unless an object of the class may have the name. Unlike the
// status from a server, its message says what is wrong with the name.
func (k *Class) CheckName(name string) error {
	var cause error
	switch k {
	case Clusters, Nodes:
		cause = names.CheckHost(name, names.MaxHost)
	case Types:
		cause = names.CheckKey(name)
	default:
		cause = names.Check(name)
	}
	return invalidName(k.Noun, name, cause)
}

// invalidName returns the refusal of a name, or nil if there is no cause.
func invalidName(noun, name string, cause error) error {
	if cause == nil {
		return nil
	}
	return reworded{Status(win32.ErrInvalidName), fmt.Sprintf("invalid %s name %s: %v", noun, names.Quote(name), cause)}
}

// explainNameValue adds the cause to the refusal of a direct write to the value Name of an object.
func explainNameValue(err error, data []byte) error {
	if !unexplained(err, Status(win32.ErrInvalidName)) {
		return err
	}
	name := names.Decode(data)
	if cause := names.Check(name); cause != nil {
		return invalidName("object", name, cause)
	}
	return err
}
