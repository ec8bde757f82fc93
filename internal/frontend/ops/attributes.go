package ops

import (
	"errors"

	"clusd/internal/api/attribute"
	"clusd/internal/api/control"
	"clusd/opnums/client"
)

// ErrNoAttributes means that the server is Windows or an older clusd.
var ErrNoAttributes = errors.New("the server does not offer node attributes and conditions: it needs a newer version of clusd")

// Attributes returns the attributes of all nodes.
func Attributes(c *client.Client) (list []attribute.Node, err error) {
	err = Call(c, control.ListAttributes, control.None{}, &list)
	return list, IfUnsupported(err, ErrNoAttributes)
}

// ChangeAttributes sets and deletes attributes of a node. It is safe to retry.
func ChangeAttributes(c *client.Client, change attribute.Change) (result attribute.Result, err error) {
	err = Call(c, control.ChangeAttributes, change, &result)
	return result, IfUnsupported(err, ErrNoAttributes)
}
