// Package module does for the PowerShell module what no command of clusctl does. Its types are the
// JSON that the module of the same version sends and reads, so they may change with any release.
package module

import (
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// Ref names an object by its name or ID.
type Ref struct {
	Class string // the noun of a client.Class
	Name  string
}

// Kind returns the class of the object.
func (r Ref) Kind() (*client.Class, error) {
	for _, class := range []*client.Class{
		client.Clusters, client.Nodes, client.Groups, client.Resources, client.Types, client.Networks, client.Interfaces,
	} {
		if class.Noun == r.Class {
			return class, nil
		}
	}
	return nil, exit.Usagef("%q is not a class of objects", r.Class)
}

// With opens the object, and calls fn.
func (r Ref) With(c *client.Client, fn func(o *client.Object) error) error {
	class, err := r.Kind()
	if err != nil {
		return err
	}
	return ops.OnObject(c, class, []string{r.Name}, func(o *client.Object, _ []string) error { return fn(o) })
}

// Query selects one object, the resources of one group, or all objects of a class.
type Query struct {
	Ref
	Group string
	Part  string // a key of parts; each row then has only Name, Id and Part
}

// Row holds the common properties of an object, and its other facts under the names of Windows.
type Row map[string]any

// Read answers a query. A list omits the objects that are deleted in the meantime.
func Read(c *client.Client, q *Query) ([]Row, error) {
	class, err := q.Kind()
	if err != nil {
		return nil, err
	}
	r := &reader{c: c, rows: []Row{}, types: map[string]Row{}}
	add := r.addObject
	if q.Part != "" {
		add = func(o *client.Object) error { return r.addPart(o, q.Part) }
	}
	switch {
	case q.Name != "" || class == client.Clusters:
		err = q.With(c, add)
	case q.Group != "":
		err = eachMember(c, q.Group, add)
	case class == client.Groups && q.Part == "":
		err = r.addGroups()
	case class == client.Resources && q.Part == "":
		err = r.addResources()
	default:
		err = c.Each(class, add)
	}
	return r.rows, err
}

// reader collects the rows of one query. It reads the facts that several objects share only once.
type reader struct {
	c           *client.Client
	rows        []Row
	types       map[string]Row
	maintenance *client.Maintenance
}

func rowOf(properties []client.Property) Row {
	row := make(Row, len(properties))
	for i := range properties {
		if p := &properties[i]; !p.Private {
			row[p.Name] = p.Value()
		}
	}
	return row
}

func (r *reader) addObject(o *client.Object) error {
	properties, err := o.Properties()
	if err != nil {
		return err
	}
	row := rowOf(properties)
	switch o.Class {
	case client.Clusters:
		err = r.describeCluster(row)
	case client.Types:
		err = r.describeType(o.Name, row)
	default:
		err = r.describeState(o, row)
	}
	if err == nil {
		r.rows = append(r.rows, row)
	}
	return err
}

func (r *reader) describeCluster(row Row) error {
	name, domain, err := ClusterName(r.c)
	if err != nil {
		return err
	}
	row["Name"], row["Domain"] = name, domain
	if row["Id"], err = ops.ClusterID(r.c); client.Refused(err) { // the registry has its own access list
		return nil
	}
	return err
}

// ClusterName returns the name and the DNS domain of the cluster.
func ClusterName(c *client.Client) (name, domain string, err error) {
	const getFullName = 0x3d // CLUSCTL_CLUSTER_GET_FQ_DN
	if name, _, err = c.ClusterName(); err != nil {
		return "", "", err
	}
	full, err := c.Cluster().Text(getFullName)
	_, domain, _ = strings.Cut(full, ".")
	return name, domain, err
}

func (r *reader) describeState(o *client.Object, row Row) error {
	now, group, err := ops.ReadPosition(o)
	if err != nil {
		return err
	}
	row["State"], row["OwnerNode"] = now.State, now.Node
	if row["Id"], err = o.ID(); err != nil {
		return err
	}
	switch o.Class {
	case client.Nodes:
		row["Name"] = row["NodeName"]
	case client.Groups:
		row["IsCoreGroup"], err = o.Core()
	case client.Resources:
		if row["IsCoreResource"], err = o.Core(); err == nil {
			err = r.describeResource(row, group)
		}
	}
	return err
}

// coreFlag marks a core group in the list of groups.
const coreFlag = 1

func (r *reader) addGroups() error {
	groups, err := r.c.GroupList()
	if err != nil {
		return err
	}
	common, err := r.c.CommonProperties(client.Groups)
	for _, g := range groups {
		if properties, ok := common[g.ID]; ok {
			row := rowOf(properties)
			row["Id"], row["State"], row["OwnerNode"] = g.ID, client.Groups.StateName(g.State), g.Owner
			row["IsCoreGroup"] = g.Flags&coreFlag != 0
			r.rows = append(r.rows, row)
		}
	}
	return err
}
