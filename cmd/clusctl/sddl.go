package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/sd"
	"clusd/internal/cluster/accesslist"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

const sddlHelp = `
SDDL is Windows' text form of a security descriptor: O:OWNER G:GROUP D:ENTRIES, without spaces.
The entry (A;;RIGHTS;;;WHO) allows access and (D;;RIGHTS;;;WHO) denies it. For each right, the first
matching entry decides. RIGHTS is GR for read access or GA for full access. WHO is a security
identifier (S-1-5-...) or an alias: BA for administrators, SY for the system, AU for authenticated
users. With CI between the first two semicolons, subkeys inherit a key's entry.

  O:BAG:BAD:(A;;GA;;;BA)(A;;GA;;;SY)(A;;GR;;;S-1-5-21-1-2-3-1001)`

// secured is an object that has a security descriptor in self-relative form.
type secured interface {
	Security() ([]byte, error)
	SetSecurity(raw []byte, parts uint32, dry bool) error
}

// securable describes a kind of object that has a security descriptor.
type securable struct {
	what   string
	args   []string   // arguments that name an object
	rights sd.Mapping // meaning of generic rights such as GR
	open   func(c *client.Client, args []string) (secured, error)
}

// sddlCommands returns the commands that show and set a security descriptor as SDDL.
func (a *app) sddlCommands(s *securable) []*cobra.Command {
	show := &cobra.Command{
		Use: strings.Join(append([]string{"show"}, s.args...), " "), Short: "Show the security descriptor as SDDL",
		Long: "Show the security descriptor as SDDL.\n" + sddlHelp, Args: takes(s.args...), ValidArgsFunction: a.complete(),
	}
	a.shows(show, func(c *client.Client, args []string) (view, error) {
		o, err := s.open(c, args)
		if err != nil {
			return nil, err
		}
		d, err := descriptor(o)
		if err != nil {
			return nil, err
		}
		text, err := d.SDDL()
		return &document{map[string]string{"sddl": text}, text, func(s *screen, _ bool) { fmt.Fprintln(s, text) }}, err
	})
	names := append(s.args[:len(s.args):len(s.args)], "SDDL")
	set := &cobra.Command{
		Use: "set " + strings.Join(names, " "), Short: "Set the security descriptor, or only the parts that the SDDL contains",
		Long: "Set the security descriptor, or only the parts that the SDDL contains.\n" + sddlHelp, Args: takes(names...), ValidArgsFunction: a.complete(),
	}
	dryRun(set)
	yesFlag(set)
	set.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := accesslist.ParseSDDL(args[len(s.args)])
		if err != nil {
			return exit.Usagef("%w, see --help", err)
		}
		question := fmt.Sprintf("Change who has access to %s?", strings.Join(append([]string{s.what}, args[:len(s.args)]...), " "))
		return a.change(cmd, question, func(c *client.Client, out io.Writer, dry bool) error {
			o, err := s.open(c, args)
			if err != nil {
				return err
			}
			return secure(out, o, change, s.rights, dry)
		})
	}
	return []*cobra.Command{show, set}
}

func descriptor(o secured) (*sd.Descriptor, error) {
	raw, err := o.Security()
	if err != nil {
		return nil, err
	}
	d, err := sd.Parse(raw)
	if err != nil {
		return nil, fmt.Errorf("security descriptor of the server: %w", err)
	}
	return d, nil
}

// secure replaces the parts of o's security descriptor that are present in change. With dry it only
// prints the change.
func secure(out io.Writer, o secured, change *sd.Descriptor, rights sd.Mapping, dry bool) error {
	old, err := descriptor(o)
	if err != nil {
		return err
	}
	parts := accesslist.PartsOf(change)
	d, err := sd.Merge(old, change, parts, nil, rights)
	if err != nil {
		return err
	}
	raw, err := d.Marshal()
	if err != nil {
		return err
	}
	if err = o.SetSecurity(raw, uint32(parts), dry); err != nil || !dry {
		return err
	}
	before, err := old.SDDL()
	if err != nil {
		return err
	}
	after, err := d.SDDL()
	fmt.Fprintf(out, "would set access: %s -> %s\n", before, after)
	return err
}
