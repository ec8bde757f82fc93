package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const maintenanceHelp = `Turn maintenance mode on or off, or show it.

In maintenance mode the cluster does not check, start or restart a resource, and does not move its group, even if the node fails. ` +
	`Requests such as online, offline, restart and move are still carried out. A node that stops or loses its lease still stops its resources.

When the mode ends, the resources are checked at once, and those that should be online are started.`

// maintenanceCommand returns the maintenance command of resources, groups or the cluster.
func (a *app) maintenanceCommand(class *client.Class) *cobra.Command {
	operands := []string{"NAME"}
	if class == client.Clusters {
		operands = nil
	}
	cmd := &cobra.Command{
		Use:   strings.Join(slices.Concat([]string{"maintenance"}, operands, []string{"[on|off]"}), " "),
		Short: "Suspend or resume the checks, restarts and moves of the " + class.Noun,
		Long:  maintenanceHelp,
		Args: func(cmd *cobra.Command, args []string) error {
			switch rest := len(args) - len(operands); {
			case rest == 1 && args[len(operands)] != "on" && args[len(operands)] != "off":
				return exit.Usagef("maintenance is on or off, not %q", args[len(operands)])
			case rest == 0, rest == 1:
				return nil
			}
			return takes(append(operands, "on|off")...)(cmd, args)
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) == len(operands) {
				return []string{"on", "off"}, cobra.ShellCompDirectiveNoFileComp
			}
			if len(args) < len(operands) {
				return a.complete(class)(cmd, args, prefix)
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
	}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.doMaintenance(cmd, class, args, strings.Join(args[len(operands):], ""))
	}
	return cmd
}

// doMaintenance sets the mode of an object to "on" or "off", or shows it if mode is empty.
func (a *app) doMaintenance(cmd *cobra.Command, class *client.Class, args []string, mode string) error {
	var m *maintenanceState
	read := func(c *client.Client, f *forecast.Forecast) (view, error) {
		err := ops.OnObject(c, class, args, func(o *client.Object, _ []string) (failed error) {
			m, failed = maintenanceOf(c, o)
			return failed
		})
		return withForecast{&document{m, "", func(s *screen, _ bool) { fmt.Fprintln(s, m.text()) }}, forecastView{f, cmd.ErrOrStderr()}}, err
	}
	set := func(c *client.Client) error {
		return ops.OnObject(c, class, args, func(o *client.Object, _ []string) error { return o.SetMaintenance(mode == "on") })
	}
	if mode != "" {
		if proceed, err := a.preview(cmd, "", described("would turn maintenance mode "+mode+" for the "+class.Noun, set), read); !proceed {
			return err
		}
		if err := a.run(cmd.Context(), set); err != nil || mode == "on" {
			return err
		}
	}
	return a.run(cmd.Context(), func(c *client.Client) error {
		switch now, err := read(c, nil); {
		case err != nil:
			return err
		case mode == "":
			return now.print(a.screen(cmd), a.format)
		case m.Maintenance || len(m.Groups)+len(m.Resources) > 0: // another mode still applies
			fmt.Fprintln(cmd.ErrOrStderr(), m.text())
		}
		return nil
	})
}

// maintenanceState is the maintenance mode of one object.
type maintenanceState struct {
	Maintenance bool `json:"maintenance" yaml:"maintenance"`
	// "group" or "cluster" if the object has the mode from there.
	InheritedFrom string `json:"inheritedFrom,omitempty" yaml:"inheritedFrom,omitempty"`
	// The objects within it that have a mode of their own.
	Groups    []string `json:"groups,omitempty" yaml:"groups,omitempty"`
	Resources []string `json:"resources,omitempty" yaml:"resources,omitempty"`
}

func (m *maintenanceState) text() string {
	text := "It is not in maintenance now."
	switch {
	case m.InheritedFrom != "":
		text = "It is in maintenance now, because its " + m.InheritedFrom + " is."
	case m.Maintenance:
		text = "It is in maintenance now."
	}
	if len(m.Groups) > 0 {
		text += "\nGroups in maintenance: " + printable.String(strings.Join(m.Groups, ", "))
	}
	if len(m.Resources) > 0 {
		text += "\nResources in maintenance: " + printable.String(strings.Join(m.Resources, ", "))
	}
	return text
}

// maintenanceOf returns the mode of a resource, a group or the cluster.
func maintenanceOf(c *client.Client, o *client.Object) (*maintenanceState, error) {
	all, err := c.InMaintenance()
	if err != nil || o.Class == client.Clusters {
		return &maintenanceState{Maintenance: all.Cluster, Groups: all.Groups, Resources: all.Resources}, err
	}
	m := &maintenanceState{}
	name, err := exactName(o)
	if err != nil {
		return nil, err
	}
	if o.Class == client.Groups {
		m.Maintenance = slices.Contains(all.Groups, name)
		m.Resources, err = o.Members()
		m.Resources = slices.DeleteFunc(m.Resources, func(r string) bool { return !slices.Contains(all.Resources, r) })
	} else {
		err = m.readResource(o, name, all)
	}
	if all.Cluster {
		m.Maintenance, m.InheritedFrom = true, "cluster"
	}
	return m, err
}

func (m *maintenanceState) readResource(o *client.Object, name string, all client.Maintenance) error {
	state, err := o.ResourceState()
	if err != nil {
		return err
	}
	// Windows and older nodes list nothing, but answer for a disk. For other types they fail.
	disk, diskErr := o.InMaintenance()
	m.Maintenance = slices.Contains(all.Resources, name) || disk && diskErr == nil
	if slices.Contains(all.Groups, state.GroupName) {
		m.Maintenance, m.InheritedFrom = true, "group"
	}
	return nil
}

// exactName returns the name of an object as the cluster spells it. The user may have given its ID,
// or its name in another case.
func exactName(o *client.Object) (string, error) { return o.Told("Name") }
