package ops

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// ErrNoBulk means that nothing was done, and that the caller must use the single calls of ClusAPI.
// Usually the server is Windows, or a clusd without the control code.
var ErrNoBulk = errors.New("the server has no bulk control codes")

// maxRequestBytes is the size beyond which a server closes the connection ([MS-RPCE] 3.3.3.5.4).
const maxRequestBytes = 4 << 20

// Call sends a JSON code and decodes its reply into out. It returns ErrNoBulk if the server lacks
// the code.
func Call[Request, Reply any](c *client.Client, code control.JSON[Request, Reply], request Request, out *Reply) error {
	const bufferSize = 2 << 20 // twice the size at which the server ends a listing
	in, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if len(in) > maxRequestBytes {
		return exit.Usagef("the changes need more than %d MiB in one call: make fewer at a time", maxRequestBytes>>20)
	}
	data, err := c.Cluster().ControlSized(code.Code, in, bufferSize)
	switch {
	case errors.Is(err, win32.ErrInvalidFunction), err == nil && len(data) == 0:
		return ErrNoBulk
	case err != nil:
		return err
	case string(data) == "null": // it would clear a pointer
		return nil
	}
	if err = json.Unmarshal(data, out); err != nil {
		return fmt.Errorf("decode the server's answer: %w", err)
	}
	return nil
}

// IfUnsupported returns instead if err says that the server lacks a code, and otherwise err.
func IfUnsupported(err, instead error) error {
	if errors.Is(err, ErrNoBulk) {
		return instead
	}
	return err
}

// ToBulk converts properties for a request of package bulk.
func ToBulk(list []client.Property) (converted []bulk.Property) {
	for _, p := range list {
		converted = append(converted, bulk.Property{Name: p.Name, Private: p.Private, Syntax: p.Syntax, Data: p.Data})
	}
	return converted
}

// CreateObjects creates all objects or none. It returns ErrNoBulk also if they may be too large for
// one transaction.
func CreateObjects(c *client.Client, objects ...bulk.Object) error {
	const maxBytes = 512 << 10
	in, err := json.Marshal(bulk.CreateRequest{Objects: objects})
	if err != nil {
		return err
	}
	if len(objects) > bulk.MaxObjects || len(in) > maxBytes {
		return ErrNoBulk
	}
	return Call(c, control.CreateObjects, bulk.CreateRequest{Objects: objects}, new(int))
}

// PlannedProperties parses NAME=VALUE arguments for an object that does not exist yet. It returns
// ErrNoBulk if only the object itself can tell the types of its properties.
func PlannedProperties(c *client.Client, o *bulk.Object, args []string) ([]bulk.Property, error) {
	// Only clusd is known to list the same properties for a type as for its resources.
	if err := Call(c, control.CheckObjects, bulk.CheckRequest{}, new([]bulk.Problem)); err != nil {
		return nil, err
	}
	formats, err := plannedFormats(c, o)
	if err != nil { // the single calls report the cause
		return nil, ErrNoBulk
	}
	settings, err := parseSettings(args)
	if err != nil {
		return nil, err
	}
	list, err := typed(settings, formats, func() []client.Property { return c.RereadFormats(o.Type) })
	return ToBulk(list), err
}

func plannedFormats(c *client.Client, o *bulk.Object) (formats []client.Property, err error) {
	class, name, read := client.Types, o.Type, (*client.Object).ResourceFormats
	switch o.Class { //nolint:exhaustive // a clone is not created in bulk
	case bulk.ClassResource:
	case bulk.ClassSet:
		return GroupSetFormats(), nil
	case bulk.ClassGroup:
		groups, failed := c.Names(client.Groups)
		if len(groups) == 0 {
			return nil, errors.Join(ErrNoBulk, failed)
		}
		class, name, read = client.Groups, groups[0], GroupFormats
	}
	err = c.With(class, name, func(like *client.Object) (failed error) {
		formats, failed = read(like)
		return failed
	})
	return formats, err
}

// SetPossibleOwners replaces the possible owners of a resource. A server without the control code
// gets one call for each node: additions first, because a resource without owners may run anywhere.
func SetPossibleOwners(c *client.Client, name string, nodes []string) error {
	err := Call(c, control.SetPossibleOwners, bulk.Object{Ref: bulk.Ref{Class: bulk.ClassResource, Name: name}, Owners: nodes}, new(int))
	if !errors.Is(err, ErrNoBulk) {
		return err
	}
	return c.With(client.Resources, name, func(r *client.Object) error {
		have, failed := r.Owners()
		change := func(list, other []string, do func(node *client.Object) error) {
			for _, node := range list {
				if failed == nil && !slices.ContainsFunc(other, func(s string) bool { return strings.EqualFold(s, node) }) {
					failed = c.With(client.Nodes, node, do)
				}
			}
		}
		change(nodes, have, r.AddOwner)
		change(have, nodes, r.RemoveOwner)
		return failed
	})
}
