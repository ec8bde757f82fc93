package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/failover/query"
	"clusd/internal/api/migration"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// description is the output of show: the state of an object, and then its properties.
type description struct {
	Name        string         `json:"name"`
	State       string         `json:"state,omitempty"`
	Node        string         `json:"node,omitempty"`
	Group       string         `json:"group,omitempty"`
	DependsOn   string         `json:"dependsOn,omitempty"`
	Waits       string         `json:"waits,omitempty"`
	LastFailure *failure       `json:"lastFailure,omitempty"` // of a resource
	Maintenance string         `json:"maintenance,omitempty"` // whose mode applies: resource, group or cluster
	Resources   []member       `json:"resources,omitempty"`   // of a group
	Stop        *query.Stop    `json:"stop,omitempty"`        // of a resource
	Saved       bool           `json:"saved,omitempty"`       // of a resource
	Common      map[string]any `json:"properties"`
	Private     map[string]any `json:"privateProperties"`

	migration.Status

	class      *client.Class
	why        *explanation // nil if the server gives none
	properties propertyList
	parameters []client.Property // of a type: the private properties of its resources
	asObject   bool              // JSON and YAML are this struct instead of the list of properties
}

func (a *app) showCommand(n noun) *cobra.Command {
	var asObject bool
	cmd := &cobra.Command{
		Use:   "show NAME",
		Short: "Show the state and all properties of one of the " + n.plain,
		Long: "Show the state and all properties of one of the " + n.plain + `.
Numbers that have a name are shown by that name, as set accepts it. On a terminal, times have their
unit. -o wide shows the numbers and their types. JSON and YAML are a list of the properties, or with
--object one object that also has the state.`,
		Args:              takes("NAME"),
		ValidArgsFunction: a.complete(n.class),
	}
	cmd.Flags().BoolVar(&asObject, "object", false, "with -o json or yaml: print one object with the state and typed properties")
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		if asObject && a.format != "json" && a.format != "yaml" {
			return nil, exit.Usagef("--object requires -o json or -o yaml")
		}
		d := &description{Name: args[0], class: n.class, asObject: asObject}
		return d, c.With(n.class, args[0], func(o *client.Object) (err error) {
			if d.properties, err = o.Properties(); err == nil && o.Class == client.Resources {
				d.properties, err = ops.MarkConcealed(c, args[0], d.properties)
			}
			if err != nil || a.format != "table" && a.format != "wide" && !asObject {
				return err
			}
			return d.readState(c, o)
		})
	})
}

// readState reads everything but the properties.
func (d *description) readState(c *client.Client, o *client.Object) (err error) {
	if o.Class == client.Types {
		d.parameters, err = o.ResourceFormats()
		d.parameters = slices.DeleteFunc(d.parameters, func(p client.Property) bool { return !p.Private })
		if errors.As(err, new(client.Status)) { // Windows refuses for a type that the node lacks
			return nil
		}
		return err
	}
	now, group, err := ops.ReadPosition(o)
	d.State, d.Node, d.Group = now.State, now.Node, group
	if err != nil || o.Class != client.Groups && o.Class != client.Resources {
		return err
	}
	if d.why, err = explainObject(c, o); err != nil {
		return err
	}
	if d.why != nil {
		if err = d.why.addMigration(c); err != nil {
			return err
		}
		d.Waits, d.Maintenance, d.Status = d.why.Waits, d.why.Maintenance, d.why.Status
	}
	if o.Class == client.Groups {
		if d.why != nil {
			d.Resources = d.why.Members
		}
		return nil
	}
	if d.why != nil && len(d.why.Members) > 0 {
		d.LastFailure, d.Maintenance = d.why.Members[0].Failure, d.why.Members[0].Maintenance
		d.Stop, d.Saved = d.why.Members[0].Stop, d.why.Members[0].Saved
	}
	d.DependsOn, err = o.Dependencies()
	return err
}

// explainObject explains a group, or a resource within its group. It returns nil if the server
// cannot.
func explainObject(c *client.Client, o *client.Object) (*explanation, error) {
	answer, err := o.Why()
	if answer == nil {
		return nil, err
	}
	x, err := explain(c, o.Name, answer)
	if err != nil || o.Class == client.Groups {
		return x, err
	}
	_, group, err := ops.ReadPosition(o)
	if err != nil {
		return nil, err
	}
	id, err := o.ID()
	x.Group = group
	return x.only(id), err
}

func (d *description) print(s *screen, format string) error {
	if d.asObject {
		d.Common, d.Private = d.properties.values(false), d.properties.values(true)
		return encode(s, format, d)
	}
	if d.State != "" {
		d.writeState(s)
		fmt.Fprintln(s)
	}
	if err := d.properties.print(s, format); err != nil || len(d.parameters) == 0 {
		return err
	}
	fmt.Fprintln(s, "\nA resource of this type takes:")
	t := &table{columns: []column{{"PROPERTY", "property", false}, {"TYPE", "type", false}}}
	for i := range d.parameters {
		t.add(d.parameters[i].Name, d.parameters[i].Kind())
	}
	return t.print(s, format)
}

// writeState writes the lines above the properties.
func (d *description) writeState(s *screen) {
	const indent = "            "
	field := func(label, value string) {
		if value != "" {
			s.paragraph(fmt.Sprintf("%-*s", len(indent), label+":"), indent, value)
		}
	}
	field("State", d.State)
	field("Node", d.Node)
	field("Group", d.Group)
	if d.class == client.Resources {
		field("Depends on", cmp.Or(d.DependsOn, "nothing"))
	}
	field("Stop", describeStop(d.Stop))
	var members []string
	for i := range d.Resources {
		if m := &d.Resources[i]; m.State != "" {
			members = append(members, m.Name+" ("+m.State+")")
		}
	}
	field("Resources", strings.Join(members, ", "))
	if d.why != nil {
		d.why.writeGuests(s)
		d.why.writeTrouble(s, true)
	}
}

// describeStop gives the verdict on a resource's work, its reason, and the wait of a takeover.
func describeStop(s *query.Stop) string {
	if s == nil {
		return ""
	}
	text := "its work ends with its processes (" + s.Reason + ")"
	if s.WorkOutside {
		text = "must succeed, because its work outlives its processes (" + s.Reason + ")"
	}
	if s.Wait == 0 {
		return text + "; a takeover does not wait"
	}
	return fmt.Sprintf("%s; a takeover waits up to %v", text, time.Duration(s.Wait)*time.Millisecond)
}

// propertyList is a view of properties.
type propertyList []client.Property

// properties returns the properties of an object.
func properties(o *client.Object) (propertyList, error) { return o.Properties() }

// print writes the properties as a table. The default format shows a number by its name, if it has
// one, and on a terminal a time with its unit. The other formats show the number, and JSON and YAML
// add the name under the key "word".
func (l propertyList) print(s *screen, format string) error {
	t := &table{columns: []column{{"PROPERTY", "property", false}, {"VALUE", "value", false}, {"TYPE", "type", true}, {"NOTE", "note", true}}}
	if format == "json" || format == "yaml" {
		t.columns = append(t.columns, column{"WORD", "word", true})
	}
	for i := range l {
		p := &l[i]
		var notes []string
		if p.Private {
			notes = append(notes, "private")
		}
		if p.ReadOnly {
			notes = append(notes, "read-only")
		}
		value := p.Text()
		if p.Concealed != "" {
			notes = append(notes, p.Concealed)
		}
		if value == "" && p.Concealed != "" && (format == "table" || format == "wide") {
			value = "(" + p.Concealed + ")"
		}
		if format == "table" && s.width > 0 && p.Concealed == "" { // scripts read the bare number
			value = withUnit(p)
		}
		if format == "table" {
			value = cmp.Or(p.Word(), value)
		}
		t.add([]string{p.Name, value, p.Kind(), strings.Join(notes, ", "), p.Word()}[:len(t.columns)]...)
	}
	return t.print(s, format)
}

// values returns the common or the private properties by name. Numbers are numbers, lists are
// lists, and all else is text.
func (l propertyList) values(private bool) map[string]any {
	values := map[string]any{}
	for i := range l {
		if p := &l[i]; p.Private == private {
			values[p.Name] = p.Value()
		}
	}
	return values
}
