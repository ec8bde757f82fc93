package main

import (
	"fmt"
	"io"
	"sort"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/sd"
	"clusd/cmd/clusctl/internal/exit"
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
	dry := dryRun(set)
	yes := set.Flags().BoolP("yes", "y", false, "do not ask for confirmation")
	set.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := parseSDDL(args[len(s.args)])
		if err != nil {
			return err
		}
		if !*dry && !*yes {
			of := strings.Join(append([]string{s.what}, args[:len(s.args)]...), " ")
			if err := confirm(cmd.Context(), fmt.Sprintf("Change who has access to %s?", of)); err != nil {
				return err
			}
		}
		return a.run(cmd.Context(), func(c *client.Client) error {
			o, err := s.open(c, args)
			if err != nil {
				return err
			}
			return secure(cmd.OutOrStdout(), o, change, s.rights, *dry)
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
	parts := partsOf(change)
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

func partsOf(d *sd.Descriptor) (parts sd.Information) {
	for _, p := range []struct {
		has  bool
		part sd.Information
	}{
		{d.Owner != "", sd.OwnerInformation},
		{d.Group != "", sd.GroupInformation},
		{d.DACL != nil || d.Control&sd.DACLPresent != 0, sd.DACLInformation},
		{d.SACL != nil || d.Control&sd.SACLPresent != 0, sd.SACLInformation | sd.LabelInformation | sd.ScopeInformation},
	} {
		if p.has {
			parts |= p.part
		}
	}
	return parts
}

// parseSDDL parses SDDL from the user. The error gives the position of the first invalid character.
func parseSDDL(text string) (*sd.Descriptor, error) {
	const allowed = "allowed: O:SID G:SID D:(A or D;;GA or GR;;;SID)... without blanks, see --help"
	if text == "" {
		return nil, exit.Usagef("the SDDL is empty; %s", allowed)
	}
	if d, err := sd.ParseSDDL(text); err == nil {
		return d, nil
	}
	entries := strings.SplitAfter(text, ")")
	upTo := func(i int) string { return strings.Join(entries[:i+1], "") }
	wrong := func(front string) error {
		_, err := sd.ParseSDDL(front)
		return err
	}
	front := upTo(sort.Search(len(entries)-1, func(i int) bool { return wrong(upTo(i)) != nil }))
	err := wrong(front)
	for wrong(front) != nil {
		front = front[:len(front)-1]
	}
	return nil, exit.Usagef("SDDL, from character %d on: %w; %s", len(front)+1, err, allowed)
}
