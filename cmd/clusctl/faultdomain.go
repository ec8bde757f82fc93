package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/internal/api/topology"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

func (a *app) faultDomainCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "faultdomain", Aliases: []string{"faultdomains"}, Short: "List and change the sites, racks and chassis that contain the nodes",
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	complete := a.completeTopology(domainNames)
	cmd.AddCommand(
		a.shows(&cobra.Command{
			Use: "list [NAME...]", Aliases: []string{"ls", "show"}, Short: "List all fault domains, or the named ones", ValidArgsFunction: complete,
		}, listDomains),
		a.domainCommand(topology.Create, &cobra.Command{
			Use: "create NAME --type TYPE", Short: "Create a site, rack or chassis", ValidArgsFunction: cobra.NoFileCompletions,
		}),
		a.domainCommand(topology.Update, &cobra.Command{
			Use: "set NAME", Short: "Change the parent, description or location of a fault domain or node", ValidArgsFunction: complete,
		}),
		a.changesTopology(&cobra.Command{
			Use: "rename NAME NEWNAME", Short: "Rename a site, rack or chassis; PreferredSite follows", Args: takes("NAME", "NEWNAME"), ValidArgsFunction: complete,
		}, "", func(args []string) (*topology.Change, error) {
			if args[1] == "" {
				return nil, exit.Usagef("the new name is empty")
			}
			return &topology.Change{Domains: []topology.DomainEdit{{Verb: topology.Update, Name: args[0], NewName: args[1]}}}, nil
		}),
		a.changesTopology(&cobra.Command{
			Use: "rm NAME", Aliases: []string{"delete"}, Short: "Delete an empty site, rack or chassis", Args: takes("NAME"), ValidArgsFunction: complete,
		}, "Delete the fault domain %q?", func(args []string) (*topology.Change, error) {
			return &topology.Change{Domains: []topology.DomainEdit{{Verb: topology.Delete, Name: args[0]}}}, nil
		}),
		a.exportDomainsCommand(), a.importDomainsCommand(),
	)
	return cmd
}

// domainCommand adds the settings of a fault domain to the command that creates or updates one.
func (a *app) domainCommand(verb topology.Verb, cmd *cobra.Command) *cobra.Command {
	cmd.Args = takes("NAME")
	kind := new(string)
	if verb == topology.Create {
		kind = typeFlag(cmd, []string{"Site", "Rack", "Chassis"})
	}
	parent := cmd.Flags().String("parent", "", `fault domain that contains it; "" for none`)
	description := cmd.Flags().String("description", "", "any text")
	location := cmd.Flags().String("location", "", "where it is, such as an address or a room")
	_ = cmd.RegisterFlagCompletionFunc("parent", a.completeTopology(domainNames))
	return a.changesTopology(cmd, "", func(args []string) (_ *topology.Change, err error) {
		e := topology.DomainEdit{
			Verb: verb, Name: args[0], Parent: ifSet(cmd, "parent", parent),
			Description: ifSet(cmd, "description", description), Location: ifSet(cmd, "location", location),
		}
		switch {
		case *kind != "":
			e.Type, err = topology.ParseDomainType(*kind)
		case verb == topology.Update && e.Parent == nil && e.Description == nil && e.Location == nil:
			err = fmt.Errorf("%s takes --parent, --description or --location", cmd.CommandPath())
		}
		return &topology.Change{Domains: []topology.DomainEdit{e}}, err
	})
}

func (a *app) exportDomainsCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use: "export", Short: "Print the fault domains in the XML of Get-ClusterFaultDomainXML", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.run(cmd.Context(), func(c *client.Client) error {
				config, err := ops.Topology(c)
				if err != nil {
					return err
				}
				return a.screen(cmd).raw(config.XML())
			})
		},
	})
}

func (a *app) importDomainsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "import FILE", Short: "Replace all fault domains by those of an XML file; - is standard input", Args: takes("FILE")}
	return a.changesTopology(cmd, "Replace all fault domains by those of %q?", func(args []string) (*topology.Change, error) {
		data, err := usertext.Load(cmd.InOrStdin(), args[0], topology.MaxBytes)
		if err != nil {
			return nil, err
		}
		text, err := usertext.Decode(data)
		if err != nil {
			return nil, usertext.InFile(args[0], err)
		}
		change, err := topology.ParseXML(text)
		if err != nil {
			return nil, usertext.InFile(args[0], err)
		}
		return change, nil
	})
}

func domainNames(c *topology.Config) (names []string) {
	for _, d := range c.Domains {
		names = append(names, d.Name)
	}
	return names
}

func listDomains(c *client.Client, names []string) (view, error) {
	config, err := ops.Topology(c)
	if err != nil {
		return nil, err
	}
	var domains []topology.Domain
	for _, name := range names {
		d := config.Domain(name)
		if d == nil {
			return nil, exit.Errorf(exit.NotFound, "there is no fault domain %q", name)
		}
		domains = append(domains, *d)
	}
	if len(names) == 0 {
		domains = config.Domains
	}
	t := &table{columns: []column{
		{"NAME", "name", false},
		{"TYPE", "type", false},
		{"PARENT", "parent", false},
		{"LOCATION", "location", false},
		{"DESCRIPTION", "description", true},
		{"ID", "id", true},
	}}
	for _, d := range domains {
		t.add(d.Name, d.Type.String(), d.Parent, d.Location, d.Description, d.ID)
	}
	return t, nil
}
