// Package ops holds the cluster operations that clusctl's own commands, its cluster.exe syntax and
// its manifests share. It prints nothing.
package ops

import (
	"context"
	"strings"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// OnObject opens the object that args[0] names and calls do with the remaining arguments. For the
// cluster, which takes no name, it passes all arguments.
func OnObject(c *client.Client, class *client.Class, args []string, do func(o *client.Object, args []string) error) error {
	if class == client.Clusters {
		return do(c.Cluster(), args)
	}
	return c.With(class, args[0], func(o *client.Object) error { return do(o, args[1:]) })
}

// CheckExist returns the error for the first of the named objects that cannot be opened.
func CheckExist(c *client.Client, class *client.Class, names []string) error {
	for _, name := range names {
		if err := c.With(class, name, func(*client.Object) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

// Owners returns the possible owners of a resource or type, or the owner list of a group.
func Owners(c *client.Client, class *client.Class, name string) (names []string, err error) {
	if class == client.Types {
		return c.TypeOwners(name)
	}
	err = c.With(class, name, func(o *client.Object) error {
		names, err = o.Owners()
		return err
	})
	return names, err
}

// WantedOnline reports for each resource name whether its persistent state is online.
func WantedOnline(c *client.Client) (map[string]bool, error) {
	list, err := c.ResourceList("PersistentState")
	wanted := map[string]bool{}
	for i := range list {
		state, e := client.Listed(&list[i])
		if e != nil {
			return nil, e
		}
		wanted[list[i].Name] = state == "1"
	}
	return wanted, err
}

// Sleep waits for the given time or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// CheckCheckpoint refuses a relative path. The cluster would take it for a Windows registry key and
// replicate nothing.
func CheckCheckpoint(name string) error {
	if err := names.CheckCheckpoint(name); err != nil {
		return exit.With(exit.Usage, err)
	}
	return nil
}

// FailResource makes a resource fail (ApiFailResource).
func FailResource(o *client.Object) error { return o.Do(16) }

// Rows returns a row for each object of a class: its name, its state, the values of the named
// properties, and its ID.
func Rows(c *client.Client, class *client.Class, properties ...string) ([][]string, error) {
	var rows [][]string
	eachErr := c.Each(class, func(o *client.Object) error {
		state, _, err := o.State()
		if err != nil {
			return err
		}
		row := []string{o.Name, state}
		if len(properties) > 0 {
			var have []client.Property
			if have, err = o.Properties(); err != nil {
				return err
			}
			for _, name := range properties {
				row = append(row, ValueOf(have, name))
			}
		}
		id, err := o.ID()
		if err == nil {
			rows = append(rows, append(row, id))
		}
		return err
	})
	return rows, eachErr
}

// ClusterID returns the ID that tells the cluster from others of the same name.
func ClusterID(c *client.Client) (string, error) {
	values, err := c.ValuesOf("")
	for _, v := range values {
		if strings.EqualFold(v.Name, "ClusterInstanceID") {
			return (&client.Property{Syntax: proplist.SyntaxSZ, Data: v.Data}).Text(), err
		}
	}
	return "", err
}
