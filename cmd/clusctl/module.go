package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// moduleRequest is the input of the hidden command module. Class and Name select the object.
type moduleRequest struct {
	Class, Name string
	Properties  []moduleSetting // set
	Objects     []moduleObject  // create
	Failback    uint32          // resume
	Hosts       []string        // start-service and stop-service
	Options     []string        // start-service
}

// moduleSetting assigns a value to a property.
type moduleSetting struct {
	Name    string
	Private bool
	Type    string // of a private property that may be new
	Text    string
	List    []string // replaces Text if it is not nil
	Secret  bool
	Delete  bool
}

// moduleObject is a group or a resource to create.
type moduleObject struct {
	bulk.Object
	Settings []string // NAME=VALUE
}

// moduleOperation does one request, and returns the value to print.
type moduleOperation func(c *client.Client, o *client.Object, r *moduleRequest) (any, error)

// moduleCommand does for the PowerShell module what no other command does. The request comes as
// JSON on standard input, so that no value appears among the arguments of a process.
func (a *app) moduleCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "module OPERATION", Short: "Serve the PowerShell module of the same version", Hidden: true, Args: takes("OPERATION")}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, class, err := readModuleRequest(cmd.InOrStdin())
		if err != nil {
			return err
		}
		if start := args[0] == "start-service"; start || args[0] == "stop-service" {
			return a.controlService(cmd.Context(), start, r)
		}
		operation := moduleOperations()[args[0]]
		if operation == nil {
			return exit.Usagef("there is no operation %q: install the same version of clusctl and the module", args[0])
		}
		var result any
		err = a.run(cmd.Context(), func(c *client.Client) error {
			return ops.OnObject(c, class, []string{r.Name}, func(o *client.Object, _ []string) (failed error) {
				if result, failed = operation(c, o, r); errors.Is(failed, client.Pending) {
					return nil
				}
				return failed
			})
		})
		if err != nil {
			return err
		}
		return encodeJSON(cmd.OutOrStdout(), "", result)
	}
	return cmd
}

func readModuleRequest(in io.Reader) (*moduleRequest, *client.Class, error) {
	r, decoder := &moduleRequest{}, json.NewDecoder(in)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(r); err != nil {
		return nil, nil, exit.Usagef("read the request: %w", err)
	}
	if r.Class == client.Clusters.Noun {
		return r, client.Clusters, nil
	}
	for _, n := range nouns() {
		if n.class.Noun == r.Class {
			return r, n.class, nil
		}
	}
	return nil, nil, exit.Usagef("%q is not a class of objects", r.Class)
}

func moduleOperations() map[string]moduleOperation {
	var failback uint32
	resume := ops.Repeatable(win32.ErrClusterNodeNotPaused, func(_ *client.Client, o *client.Object, _ []string) error { return o.Resume(failback) })
	return map[string]moduleOperation{
		"get": describeForModule, "set": setForModule, "create": createForModule,
		"resume": func(c *client.Client, o *client.Object, r *moduleRequest) (any, error) {
			failback = r.Failback
			return nil, resume(c, o, nil)
		},
		"online-at-best": func(_ *client.Client, o *client.Object, _ *moduleRequest) (any, error) { return nil, o.OnlineAtBest() },
		"dependency-ids": func(_ *client.Client, o *client.Object, _ *moduleRequest) (any, error) { return o.DependencyIDs() },
		"preferred":      func(_ *client.Client, o *client.Object, _ *moduleRequest) (any, error) { return o.PreferredOwners() },
		"survives-stop": func(c *client.Client, o *client.Object, _ *moduleRequest) (any, error) {
			id, err := o.ID()
			if err != nil {
				return nil, err
			}
			return c.Survives(client.CheckVoterDown, id)
		},
	}
}

// describeForModule returns the keys that list prints for the object, and its typed properties.
func describeForModule(c *client.Client, o *client.Object, _ *moduleRequest) (any, error) {
	list, err := properties(o)
	if err == nil && o.Class == client.Resources {
		list, err = markConcealed(c, o.Name, list)
	}
	if err != nil {
		return nil, err
	}
	rows := []map[string]any{}
	for i := range list {
		p := &list[i]
		rows = append(rows, map[string]any{
			"name": p.Name, "private": p.Private, "readOnly": p.ReadOnly, "type": p.Kind(), "value": p.Value(), "concealed": p.Concealed,
		})
	}
	d := map[string]any{"name": o.Name, "properties": rows}
	switch o.Class {
	case client.Types:
		return d, nil
	case client.Clusters:
		return d, identifyCluster(c, d)
	case client.Nodes:
		d["name"] = ops.ValueOf(list, "NodeName")
	default:
		d["name"], d["type"] = ops.ValueOf(list, "Name"), ops.ValueOf(list, "Type")
	}
	now, group, err := ops.ReadPosition(o)
	if err != nil {
		return nil, err
	}
	d["state"], d["owner"], d["node"], d["group"] = now.State, now.Node, now.Node, group
	if o.Class == client.Groups || o.Class == client.Resources {
		if d["core"], err = o.Core(); err != nil {
			return nil, err
		}
	}
	d["id"], err = o.ID()
	return d, err
}

// identifyCluster adds the name, the DNS domain and the ID of the cluster to d.
func identifyCluster(c *client.Client, d map[string]any) (err error) {
	const getFullName = 0x3d // CLUSCTL_CLUSTER_GET_FQ_DN
	if d["name"], _, err = c.ClusterName(); err != nil {
		return err
	}
	full, err := c.Cluster().Text(getFullName)
	if err != nil {
		return err
	}
	_, d["domain"], _ = strings.Cut(full, ".")
	d["id"], err = clusterID(c)
	return err
}

// setForModule sets all properties or none. It returns whether they take effect only at the next
// start.
func setForModule(c *client.Client, o *client.Object, r *moduleRequest) (any, error) {
	have, known, err := ops.KnownProperties(o)
	if err == nil && o.Class == client.Resources {
		have, err = markConcealed(c, o.Name, have)
	}
	if err != nil {
		return nil, err
	}
	list := make([]client.Property, len(r.Properties))
	for i := range list {
		if ops.LacksProperty(slices.Concat(have, known), r.Properties[i].Name) {
			known = append(known, o.RereadFormats()...)
		}
		if list[i], err = r.Properties[i].property(slices.Concat(have, known)); err != nil {
			return nil, exit.With(exit.Usage, err)
		}
	}
	if err = o.SetProperties(list); errors.Is(err, client.Later) {
		return true, nil
	}
	return false, err
}

// property gives the setting the type of its entry in known. A secret stays a secret.
func (s *moduleSetting) property(known []client.Property) (p client.Property, err error) {
	p = client.Property{Name: s.Name, Private: s.Private}
	at := slices.IndexFunc(known, func(k client.Property) bool { return k.Private == s.Private && naming.Equal(k.Name, s.Name) })
	switch {
	case at >= 0 && known[at].ReadOnly:
		return p, fmt.Errorf("%s is read-only", s.Name)
	case at >= 0:
		p.Name, p.Syntax = known[at].Name, known[at].Syntax
	case s.Type == "":
		return p, fmt.Errorf("there is no property %s: add a private one with Set-ClusterParameter -Create", s.Name)
	default:
		if p.Syntax, err = client.SyntaxOf(s.Type); err != nil {
			return p, err
		}
	}
	if s.Secret || at >= 0 && known[at].Concealed != "" && known[at].Concealed != string(bulk.Hidden) {
		p.Syntax = proplist.SyntaxSecret
	}
	switch {
	case s.Delete:
	case s.List != nil:
		err = p.SetList(s.List)
	case p.Syntax == proplist.SyntaxMultiSZ && s.Text != "":
		err = p.SetList([]string{s.Text})
	default:
		err = p.SetText(s.Text)
	}
	return p, err
}

// createForModule creates groups and resources in one transaction.
func createForModule(c *client.Client, _ *client.Object, r *moduleRequest) (_ any, err error) {
	objects := make([]bulk.Object, len(r.Objects))
	for i := range objects {
		objects[i] = r.Objects[i].Object
		if settings := r.Objects[i].Settings; len(settings) > 0 {
			if objects[i].Properties, err = ops.PlannedProperties(c, &objects[i], settings); err != nil {
				return nil, err
			}
		}
	}
	return nil, ops.CreateObjects(c, objects...)
}
